package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"google.golang.org/protobuf/proto"

	"skein/agent/api/access"
	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/stackvolume"
	"skein/runtime/errkind"
)

const (
	// recheckEvery is how long a stream goes on before the leader must confirm its token again.
	recheckEvery = 2 * time.Second
	// bodyTimeout is for a body that is read here.
	bodyTimeout = 30 * time.Second
)

// serveUser answers as the user that a proof belongs to.
func (c *call) serveUser(proof *api.Proof) error {
	m, err := c.manager()
	if err == nil {
		c.user, err = m.Users.Authenticate(c.r.Context(), proof)
	}
	if err != nil { // a stranger keeps no connection, nor holds it with a body that never comes
		c.w.Header().Set("Connection", "close")
		_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(time.Second))
		return err
	}
	c.setAuthor(api.Author{User: c.user.Name})
	ctx, cancel := context.WithCancel(c.r.Context())
	defer cancel()
	c.r = c.r.WithContext(ctx)
	conn := dockerapi.Conn(c.r)
	go func() {
		if awaitRevocation(ctx, m.Users, proof, c.user) {
			cancel()
			conn.Close()
		}
	}()
	return c.serveManager()
}

// awaitRevocation reports true when the leader no longer confirms the token with the same rights, and false when ctx is done.
func awaitRevocation(ctx context.Context, users api.UsersClient, proof *api.Proof, was *api.User) bool {
	tick := time.NewTicker(recheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		if user, err := users.Authenticate(ctx, proof); err != nil || !proto.Equal(user, was) {
			return ctx.Err() == nil
		}
	}
}

// serveManager is the way of every request on a manager: find its container, check its user, answer here or on the container's node.
func (c *call) serveManager() (err error) {
	var target *api.TaskContainer
	tasksOnly := c.via != "" || c.user != nil && !c.user.IsAdmin()
	if c.route.OnContainer() && (tasksOnly || c.mayBeTask() && !c.isHere()) {
		if target, err = c.locate(); err != nil {
			return err
		}
	}
	var filter access.Filter
	if c.user != nil {
		if filter, err = c.check(target); err != nil {
			return err
		}
	}
	filter.Serve(c.w, func(w http.ResponseWriter) {
		c.w = w
		// The check may have given the request a route that a manager answers.
		if target == nil || !c.route.OnContainer() {
			err = c.serveHere()
		} else {
			err = c.serveOnNode(target)
		}
	})
	return err
}

// check applies the user's rights, and makes an event of each refusal, each change and each way into a container.
func (c *call) check(target *api.TaskContainer) (access.Filter, error) {
	if c.r.ContentLength != 0 {
		rc := http.NewResponseController(c.w)
		_ = rc.SetReadDeadline(time.Now().Add(bodyTimeout))
		defer func() { _ = rc.SetReadDeadline(time.Time{}) }()
	}
	filter, err := access.Check(c.r, &c.route, c.user, c.accessCluster(), target)
	reads := c.r.Method == http.MethodHead || c.r.Method == http.MethodGet && c.route.Verb != "/archive" && c.route.Verb != "/attach/ws"
	switch {
	case errdefs.IsPermissionDenied(err):
		c.emit("deny", c.user.Name)
	case err == nil && !reads && c.route.Verb != "/resize":
		c.emit("allow", c.user.Name)
	}
	return filter, err
}

// accessCluster is where the access rules look things up.
func (c *call) accessCluster() access.Cluster {
	m := c.cluster.Manager
	return access.Cluster{
		Control: m.Control, Features: m.Features, Stacks: m.Index.Stacks, DriverVolumes: m.Index.DriverVolumes,
		RequireOnNode: func(cond stackvolume.Condition) { c.volumes = &cond },
	}
}

// emit publishes an event about a user on this manager.
func (c *call) emit(action events.Action, user string) {
	request := fmt.Sprintf("%.16s %.256s", c.r.Method, c.r.URL.EscapedPath())
	if c.route.Kind == "skein/tokens" && !api.ValidID(c.route.Ref) { // a secret may have been typed for an id
		request = fmt.Sprintf("%.16s /skein/tokens", c.r.Method)
	}
	attrs := map[string]string{"name": user, "author": api.AuthorFrom(c.r.Context()).String(), "request": request}
	if c.via != "" {
		attrs["via"] = c.via
	}
	now := time.Now()
	c.Emit(events.Message{Type: "user", Action: action, Actor: events.Actor{ID: user, Attributes: attrs}, Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano()})
}

// locate finds the task of the route's container or exec.
func (c *call) locate() (*api.TaskContainer, error) {
	index := c.cluster.Manager.Index
	if c.route.Kind != "exec" {
		t, err := index.Container(c.route.Ref)
		return &t, err
	}
	t, ok := index.OfTask(api.TaskOfExec(c.route.Ref))
	if !ok {
		return nil, c.notFound()
	}
	return &t, nil
}

// serveOnNode has a task's node answer. The user's token does not go there.
func (c *call) serveOnNode(t *api.TaskContainer) error {
	if c.route.Kind != "exec" {
		c.route.Ref = cmp.Or(t.ID, t.Name)
	}
	if t.NodeID == c.cluster.NodeID {
		return c.serveTask(t.Task)
	}
	author, err := json.Marshal(api.AuthorFrom(c.r.Context()))
	if err != nil {
		return err
	}
	volumes, err := json.Marshal(c.volumes)
	if err != nil {
		return err
	}
	conn, err := c.cluster.DialNode(c.r.Context(), t.NodeID, t.NodeAddr)
	if err != nil {
		return errkind.Unavailable("container %s is on node %s, which is down or cut off: %v", t.Name, t.Node, err)
	}
	return c.relay(conn, "node "+t.Node, http.Header{taskHeader: {t.Task}, authorHeader: {string(author)}, volumesHeader: {string(volumes)}})
}
