package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/jsondiff"
)

// These keep an entry within one record of the audit log, even if each character is escaped.
const (
	maxAuditedChanges = 10
	maxAuditedText    = 64
)

// nodeUpdate is what the audit log needs to say what a request changes in a node.
type nodeUpdate struct {
	before swarm.NodeSpec
	body   bytes.Buffer // as far as the handler reads it, which has a limit
}

// watchNodeUpdate reads the node that a permitted request is about to update. Without it, the entry only lacks its changes.
func (c *call) watchNodeUpdate() {
	isNodeUpdate := c.r.Method == http.MethodPost && c.route.Kind == "nodes" && c.route.Verb == "/update"
	manager, err := c.manager()
	if !isNodeUpdate || c.Audit == nil || err != nil {
		return
	}

	ref := c.route.Ref
	if ref == "self" {
		ref = c.cluster.NodeID
	}
	stored, err := manager.Control.GetNode(c.r.Context(), &api.GetRequest{Ref: ref})
	if err != nil {
		return
	}

	// The update replaces only the version that it names. Against another one, it would seem to undo somebody else's change.
	var node swarm.Node
	if json.Unmarshal(stored.GetJson(), &node) != nil || strconv.FormatUint(node.Version.Index, 10) != c.r.URL.Query().Get("version") {
		return
	}

	c.nodeUpdate = &nodeUpdate{before: node.Spec}
	c.r.Body = io.NopCloser(io.TeeReader(c.r.Body, &c.nodeUpdate.body))
}

// changes compares the specs as a plan does those of a service.
func (u *nodeUpdate) changes() []jsondiff.Change {
	var after swarm.NodeSpec
	if u == nil || json.Unmarshal(u.body.Bytes(), &after) != nil {
		return nil
	}
	after.Role = cmp.Or(after.Role, u.before.Role) // A request without one keeps it.

	// Specs always encode, and Flatten takes any JSON. The style Literal would miss a label without a value.
	beforeJSON, _ := json.Marshal(u.before)
	afterJSON, _ := json.Marshal(after)
	fields := jsondiff.Flatten(beforeJSON, afterJSON, jsondiff.Readable)

	changes := jsondiff.Changes(fields)
	if len(changes) > maxAuditedChanges {
		// They are sorted by path, so this leaves out labels, and keeps the availability before them and the role after them.
		changes = append(changes[:maxAuditedChanges-1], changes[len(changes)-1])
	}

	clip := func(text string) string { return fmt.Sprintf("%.*s", maxAuditedText, text) }
	for i, change := range changes {
		changes[i] = jsondiff.Change{Path: clip(change.Path), Old: clip(change.Old), New: clip(change.New)}
	}
	return changes
}
