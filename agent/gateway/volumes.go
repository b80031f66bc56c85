package gateway

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// isVolumeData reports whether the route reads or writes the files of a volume.
func (c *call) isVolumeData() bool {
	return c.route.Kind == "skein/volumes" && c.route.Ref != "" && slices.Contains([]string{"/backup", "/restore", "/files", "/file"}, c.route.Verb)
}

// serveVolumeData answers for this node, or on a manager for the one whose id is in the query.
func (c *call) serveVolumeData() error {
	id := c.r.URL.Query().Get("node")
	if id == "" || c.cluster != nil && id == c.cluster.NodeID {
		return c.serveAPI()
	}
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
	ctx, cancel := context.WithTimeout(c.r.Context(), checkupDial)
	defer cancel()
	conn, err := c.cluster.DialNode(ctx, id, addr)
	if err != nil {
		return api.Errorf(errdefs.ErrUnavailable, "volume %s: no connection to its node at %s: %v", c.route.Ref, addr, err)
	}
	return c.relay(conn, "node "+id, http.Header{authorHeader: {string(author)}})
}

// serveVolumeForManager answers a request that a manager has allowed.
func (c *call) serveVolumeForManager() error {
	var author api.Author
	if err := json.Unmarshal([]byte(c.r.Header.Get(authorHeader)), &author); err != nil {
		return errkind.Invalid("header %s: %v", authorHeader, err)
	}
	c.setAuthor(author)
	c.route.Apply(c.r)
	return c.serveAPI()
}
