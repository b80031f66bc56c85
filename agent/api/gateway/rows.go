package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"skein/agent/api/skeinapi"
	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const (
	maxBody = 256 << 10
	// nodeDial bounds the wait for a node that may be off.
	nodeDial = 5 * time.Second
)

// bindings are the rows that the gateway answers by itself: they are about the caller, or need what it has for relaying and auditing.
var bindings = []endpoint.Binding[*call]{
	endpoint.Bind(endpoint.WhoAmI, whoAmI),
	endpoint.Bind(endpoint.ListUsers, listUsers),
	endpoint.BindBody(endpoint.CreateUser, changeUser("create")),
	endpoint.BindBody(endpoint.UpdateUser, changeUser("update")),
	endpoint.Bind(endpoint.RemoveUser, removeUser),
	endpoint.Bind(endpoint.ListTokens, listTokens),
	endpoint.BindBody(endpoint.CreateToken, createToken),
	endpoint.Bind(endpoint.RemoveToken, removeToken),
	endpoint.Bind(endpoint.ListContainers, listContainers),
	endpoint.Bind(endpoint.CheckSelf, checkSelf),
	endpoint.Bind(endpoint.CheckNode, checkSelf),
	endpoint.Bind(endpoint.ExamineTask, examineTask),
	endpoint.Bind(endpoint.ForwardPort, forwardPort),
	endpoint.Bind(endpoint.SearchAudit, searchOwnAudit),
}

// by is who answers the route, "" for one of Docker's.
func (c *call) by() endpoint.Answerer {
	if c.route.Row == nil {
		return ""
	}
	return c.route.Row.By
}

// serveRow answers a route of the table, or has the node that it names answer.
func (c *call) serveRow() error {
	var node string
	switch c.by() {
	case endpoint.NodeInPath:
		node = c.route.Ref
	case endpoint.NodeInQuery:
		node = c.r.URL.Query().Get("node")
	}
	if node == "" || c.cluster != nil && node == c.cluster.NodeID {
		return c.answerRow()
	}
	return c.relayToNode(node)
}

// answerRow calls the row's handler.
func (c *call) answerRow() error {
	row := c.route.Row
	if handle := c.Handlers[row]; handle != nil {
		handle(skeinapi.Request{Ref: c.route.Ref, Query: c.r.URL.Query(), Caller: c.caller(), HTTP: c.r, Writer: c.w})
		return nil
	}
	own := slices.IndexFunc(bindings, func(b endpoint.Binding[*call]) bool { return b.Row == row })
	var handle func(context.Context, *call) (any, error)
	switch {
	case row.By == endpoint.Leader && (c.cluster != nil || own < 0): // a node in no cluster may stand in for the leader
		handle = askLeader
	case own < 0:
		return errkind.NotBuilt("%s has no handler on this node", row.Pattern())
	default:
		handle = bindings[own].Handle
	}
	if row.By == endpoint.Manager || row.By == endpoint.AnyManager {
		if _, err := c.manager(); err != nil {
			return err
		}
	}
	answer, err := handle(c.r.Context(), c)
	if err == nil {
		_ = skeinapi.Answer(c.w, row, answer) // fails when the client is gone
	}
	return err
}

// Decode reads the body as JSON, and refuses unknown fields.
func (c *call) Decode(into any) error {
	dec := json.NewDecoder(http.MaxBytesReader(c.w, c.r.Body, maxBody))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return errkind.Invalid("invalid JSON: %v", err)
	}
	return nil
}

// relayToNode has a manager pass the request on.
func (c *call) relayToNode(id string) error {
	m, err := c.manager()
	if err != nil {
		return err
	}
	addr := m.NodeAddr(id)
	if addr == "" {
		return errkind.NotFound("node %.200s not found: name it by its whole id", id)
	}
	author, err := json.Marshal(api.AuthorFrom(c.r.Context()))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), nodeDial)
	defer cancel()
	conn, err := c.cluster.DialNode(ctx, id, addr)
	if err == nil {
		return c.relay(conn, "node "+id, http.Header{authorHeader: {string(author)}})
	}
	failed := errkind.Unavailable("no connection to %s: %v", addr, err)
	if c.by() == endpoint.NodeInQuery {
		failed = errkind.Unavailable("volume %s: no connection to its node at %s: %v", c.route.Ref, addr, err)
	}
	return dialReason(err, addr).Mark(failed)
}

func dialReason(err error, addr string) reason.Reason {
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return reason.ConnectionRefused.About(addr)
	case op != nil && op.Op == "dial":
		return reason.HostUnreachable.About(addr)
	}
	return reason.Of(err)
}

func listContainers(_ context.Context, c *call) ([]api.TaskContainer, error) {
	q := c.r.URL.Query()
	list, err := c.cluster.Manager.Index.Containers(q.Get("service"), q.Get("all") == "true")
	if list == nil {
		list = []api.TaskContainer{}
	}
	return list, err
}

func checkSelf(ctx context.Context, c *call) (any, error) {
	container := c.r.URL.Query().Get("container")
	if container != "" {
		if task, _ := c.TaskOf(container); task == "" {
			return nil, errkind.NotFound("No such container: %.200s", container)
		}
	}
	return c.Checkup(ctx, container)
}

func examineTask(ctx context.Context, c *call) (checkup.Evidence, error) {
	container := c.r.URL.Query().Get("container")
	if task, _ := c.TaskOf(container); task == "" {
		return checkup.Evidence{}, errkind.NotFound("No such container: %.200s", container)
	}
	return c.Examine(ctx, container)
}
