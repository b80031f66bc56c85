// Package gateway stands in front of a node's Docker API. It finds out who asks, has package access check users, and takes requests for
// containers of other nodes there.
//
// Only managers decide. A worker passes on what it cannot answer, with the client's token, and is believed nothing but its certificate.
// A node opens the containers of its tasks, its volumes and its checkup to managers, and nothing else. See DESIGN.md.
package gateway

import (
	"context"
	"net"
	"net/http"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/api/access"
	"skein/agent/api/dockerapi"
	"skein/agent/api/skeinapi"
	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/stackvolume"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Config is what New needs. All members but Audit and NameOf are required.
type Config struct {
	// API is this node's Docker API, and Handlers answer Skein's own routes.
	API      http.Handler
	Handlers skeinapi.Handlers
	Hostname string
	Version  string // of this program
	// Audit may be nil. With it, NameOf returns the name of the object of a route, "" for none.
	Audit  AuditLog
	NameOf func(ctx context.Context, kind, ref string) string
	// TaskOf reports whether this node has a container, and returns its task, "" for a standalone one.
	TaskOf func(ref string) (task string, ok bool)
	// CheckVolumes returns an error unless the volumes of a container of this node meet the condition.
	CheckVolumes func(ref string, cond stackvolume.Condition) error
	// ExecAuthor reports whether this node has an exec, and returns who created it.
	ExecAuthor func(id string) (api.Author, bool)
	// VerifyImage returns the image of a service's spec if its registry proves what the cluster's policy wants.
	VerifyImage func(ctx context.Context, specJSON []byte, registryAuth string) (string, error)
	// DialContainer connects to a TCP port of a container of this node.
	DialContainer func(ctx context.Context, ref string, port uint16) (*net.TCPConn, error)
	// Checkup returns this node's report, or the listeners of a container: see package checkup.
	Checkup func(ctx context.Context, container string) (any, error)
	Examine func(ctx context.Context, container string) (checkup.Evidence, error)
	// APIAddr returns where this node takes users' certificates, or "". It may be nil.
	APIAddr func() string
	// Cluster returns nil while this node is in none.
	Cluster func() *Cluster
	Emit    func(events.Message)
}

// Cluster is this node's place in a cluster.
type Cluster struct {
	NodeID string
	// Manager is nil on a worker.
	Manager *Manager
	// Role is a node's role by now, whatever its certificate says.
	Role func(context.Context, api.NodeIdentity) (string, error)
	// DialManager connects to the gateway of a manager, and DialNode to that of exactly one node.
	DialManager func(context.Context) (Conn, error)
	DialNode    func(ctx context.Context, id, addr string) (Conn, error)
}

// Manager is what this node knows as a manager.
type Manager struct {
	Control  api.ControlClient
	Users    api.UsersClient
	Features api.FeaturesClient
	Index    Index
	NodeAddr func(id string) string // "" for an unknown node
}

// Index finds containers of tasks; manager/auth/locate implements it.
type Index interface {
	Container(ref string) (api.TaskContainer, error)
	OfTask(id string) (api.TaskContainer, bool)
	Containers(service string, all bool) ([]api.TaskContainer, error)
	Stacks() map[string]string
	DriverVolumes() []mount.Mount
}

// Conn is a TLS connection.
type Conn interface {
	net.Conn
	CloseWrite() error
	NetConn() net.Conn
}

// Gateway has a handler for each way into the API: Socket, Remote and Peers. Serve them with dockerapi.Serve.
type Gateway struct {
	cfg          Config
	stackDeploys stackDeploys
	brokenExecs  brokenExecs
}

// New returns a Gateway. It starts nothing.
func New(cfg Config) *Gateway {
	return &Gateway{cfg: cfg, stackDeploys: stackDeploys{byClient: map[any]stackDeploy{}}}
}

// call is one request on its way through the gateway.
type call struct {
	*Config
	stackDeploys *stackDeploys
	brokenExecs  *brokenExecs
	entrance     http.Handler // that the request came in by

	w       http.ResponseWriter
	r       *http.Request
	route   access.Route
	cluster *Cluster  // nil: none
	user    *api.User // nil: whoever has the socket
	via     string    // the worker that relayed it, if one did
	subject string    // the user that it changes, for the audit log

	nodeUpdate *nodeUpdate // for the audit log; nil for other requests

	volumes *stackvolume.Condition // what is left to check on the container's node; nil: nothing
}

// handler runs serve, which returns an error only if no answer has begun.
func (g *Gateway) handler(serve func(*call) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{
			Config: &g.cfg, stackDeploys: &g.stackDeploys, brokenExecs: &g.brokenExecs, entrance: g.handler(serve),
			w: w, r: r.Clone(r.Context()), route: access.RouteOf(r), cluster: g.cfg.Cluster(),
		}
		defer c.audit()()
		w = c.w
		if err := serve(c); err != nil {
			w.Header().Set("Api-Version", dockerapi.MaxAPIVersion)
			dockerapi.WriteError(w, err)
		}
	})
}

func (c *call) setAuthor(a api.Author) { c.r = c.r.WithContext(api.WithAuthor(c.r.Context(), a)) }

func (c *call) manager() (*Manager, error) {
	switch {
	case c.cluster == nil:
		return nil, reason.NotManager.Mark(dockerapi.ErrNoSwarm)
	case c.cluster.Manager == nil:
		return nil, reason.NotManager.Mark(dockerapi.ErrNotManager)
	}
	return c.cluster.Manager, nil
}

// serveHere answers on this node.
func (c *call) serveHere() error {
	if c.route.Row != nil {
		return c.serveRow()
	}
	c.watchNodeUpdate()
	return c.serveAPI()
}

// mayBeTask reports whether the route's container or exec is named as those of tasks are.
func (c *call) mayBeTask() bool {
	return c.route.OnContainer() && (api.IsContainerID(c.route.Ref) || api.TaskOfName(c.route.Ref) != "")
}

// isHere reports whether this node has the route's container or exec.
func (c *call) isHere() (ok bool) {
	if c.route.Kind == "exec" {
		_, ok = c.ExecAuthor(c.route.Ref)
	} else {
		_, ok = c.TaskOf(c.route.Ref)
	}
	return ok
}

// notFound is Docker's answer for the route's container or exec.
func (c *call) notFound() error {
	if c.route.Kind == "exec" {
		return errkind.NotFound("No such exec instance: %.200s", c.route.Ref)
	}
	return errkind.NotFound("No such container: %.200s", c.route.Ref)
}
