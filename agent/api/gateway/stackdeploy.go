package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
)

const (
	// A client that has listed a stack is forgotten after so long without a request, or when there are so many.
	stackDeployIdle = 2 * time.Minute
	maxStackDeploys = 1000
	noticeTimeout   = 30 * time.Second
)

// stackDeploys recognizes docker stack deploy, which has no route of its own. It lists the networks or services of its stack and then writes
// objects. No other command of Docker's does that but stack rm, which also lists its secrets and configs.
type stackDeploys struct {
	mu       sync.Mutex
	byClient map[any]stackDeploy
}

type stackDeploy struct {
	stack, key string
	wrote      bool
	seen       time.Time
}

// see returns the command that a request is part of, if the leader is to know of the request.
func (s *stackDeploys) see(c *call) (stackDeploy, bool) {
	kinds := []string{"services", "networks", "secrets", "configs", "distribution", "_ping"}
	if !slices.Contains(kinds, c.route.Kind) || !strings.HasPrefix(c.r.UserAgent(), "Docker-Client/") {
		return stackDeploy{}, false
	}
	client, listed := clientOf(dockerapi.Conn(c.r)), c.listedStack()
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.byClient[client]
	delete(s.byClient, client)
	if c.route.Kind == "_ping" && c.r.Method == http.MethodHead { // a new command
		return d, false
	}
	if time.Since(d.seen) > stackDeployIdle || listed != "" && listed != d.stack {
		maps.DeleteFunc(s.byClient, func(_ any, d stackDeploy) bool {
			return time.Since(d.seen) > stackDeployIdle || len(s.byClient) >= maxStackDeploys && !d.wrote
		})
		d = stackDeploy{stack: listed, key: api.NewID()}
	}
	// A proxy may put several commands on one connection. Only service update names where its credentials are from.
	if d.stack == "" || listed != "" && (c.route.Kind == "secrets" || c.route.Kind == "configs") || c.r.URL.Query().Has("registryAuthFrom") {
		return d, false
	}
	writes := c.r.Method == http.MethodPost || c.route.Pattern(c.r.Method) == "DELETE /services/{id}"
	d.seen, d.wrote = time.Now(), d.wrote || writes
	s.byClient[client] = d
	return d, writes || d.wrote && c.route.Kind == "distribution" // a registry may be slow
}

// clientOf returns what is equal for the requests of one command: its process, because a busy client may open another connection, or the
// connection where the process is not known or may be a proxy for many.
func clientOf(conn net.Conn) any {
	if cred := peerCredentials(conn); cred != nil {
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", cred.Pid)); string(name) == "docker\n" {
			return cred.Pid
		}
	}
	return conn
}

// listedStack returns the stack by whose label a request filters.
func (c *call) listedStack() string {
	var filters struct{ Label map[string]bool }
	_ = json.Unmarshal([]byte(c.r.URL.Query().Get("filters")), &filters) // the handler says what is wrong
	for label := range filters.Label {
		if stack, ok := strings.CutPrefix(label, api.StackLabel+"="); ok {
			return stack
		}
	}
	return ""
}

// serveAPI answers a route of Docker's. The leader hears of those that are part of a stack deploy, and refuses them while the stack is locked.
func (c *call) serveAPI() error {
	d, ok := c.stackDeploys.see(c)
	m, err := c.manager()
	if !ok || err != nil || c.user != nil && !c.user.MayDeploy(d.stack) {
		c.API.ServeHTTP(c.w, c.r)
		return nil
	}
	notify := func(n project.Notice) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.r.Context()), noticeTimeout)
		defer cancel()
		n.Key, n.Confined = d.key, c.user != nil && !c.user.IsAdmin()
		body, _ := json.Marshal(n)                                                                                // texts and flags
		_, err := m.Features.Read(ctx, &api.FeatureRequest{Route: project.RouteNotice, Ref: d.stack, Body: body}) // safe to repeat at the next leader
		return err
	}
	// Only where the cluster cannot keep a deploy (an older leader, a stack beyond the limits) does the command go on without a verdict.
	if err = notify(c.announcement()); err != nil && !errdefs.IsNotImplemented(err) && !errdefs.IsFailedPrecondition(err) && !errdefs.IsInvalidArgument(err) {
		return err
	}
	w := &statusWriter{ResponseWriter: c.w}
	if c.API.ServeHTTP(w, dockerapi.AsStackDeploy(c.r)); err == nil {
		_ = notify(project.Notice{Refused: w.status >= http.StatusBadRequest && c.r.Method != http.MethodGet}) // else the leader stops waiting by itself
	}
	return nil
}

func (c *call) announcement() project.Notice {
	n := project.Notice{Pending: true, Removes: c.r.Method == http.MethodDelete}
	if c.route.Kind != "services" {
		return n
	}
	var spec struct {
		Name         string
		Labels       map[string]string
		UpdateConfig struct{ FailureAction string }
	}
	var read bytes.Buffer
	_ = json.NewDecoder(io.TeeReader(io.LimitReader(c.r.Body, api.MaxSpecBytes), &read)).Decode(&spec) // the handler says what is wrong
	c.r.Body = io.NopCloser(io.MultiReader(&read, c.r.Body))
	n.Service, n.FailureAction = cmp.Or(c.route.Ref, spec.Name), spec.UpdateConfig.FailureAction
	n.Mentions = protection.Mentioned(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: spec.Labels}})
	return n
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
