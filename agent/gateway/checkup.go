package gateway

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// checkupDial bounds the wait for a node that may be off.
const checkupDial = 5 * time.Second

func (c *call) isCheckup() bool {
	return c.r.Method == http.MethodGet && c.route.Kind == "skein/checkup" && c.route.Verb == ""
}

// serveCheckup answers for this node, or on a manager for any: see package checkup.
func (c *call) serveCheckup() error {
	id := c.route.Ref
	if id == "" || c.cluster != nil && id == c.cluster.NodeID {
		return c.ownCheckup()
	}
	return c.relayToNode(id, http.Header{}, "no connection to")
}

// relayToNode has a manager pass the request on. unreachable begins the error for a node that does not answer; its address follows.
func (c *call) relayToNode(id string, header http.Header, unreachable string) error {
	m, err := c.manager()
	if err != nil {
		return err
	}
	addr := m.NodeAddr(id)
	if addr == "" {
		return errkind.NotFound("node %.200s not found: name it by its whole id", id)
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), checkupDial)
	defer cancel()
	conn, err := c.cluster.DialNode(ctx, id, addr)
	if err != nil {
		return api.Errorf(errdefs.ErrUnavailable, "%s %s: %v", unreachable, addr, err)
	}
	return c.relay(conn, "node "+id, header)
}

func (c *call) ownCheckup() error {
	container := c.r.URL.Query().Get("container")
	if container != "" {
		if task, _ := c.TaskOf(container); task == "" {
			return errkind.NotFound("No such container: %.200s", container)
		}
	}
	answer, err := c.Checkup(c.r.Context(), container)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(c.w).Encode(answer) // fails when the client is gone
	return nil
}
