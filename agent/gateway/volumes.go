package gateway

import (
	"encoding/json"
	"net/http"
	"slices"

	"skein/manager/api"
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
	author, err := json.Marshal(api.AuthorFrom(c.r.Context()))
	if err != nil {
		return err
	}
	return c.relayToNode(id, http.Header{authorHeader: {string(author)}}, "volume "+c.route.Ref+": no connection to its node at")
}

// serveVolumeForManager answers a request that a manager has allowed.
func (c *call) serveVolumeForManager() error {
	author, err := c.relayedAuthor()
	if err != nil {
		return err
	}
	c.setAuthor(author)
	c.route.Apply(c.r)
	return c.serveAPI()
}
