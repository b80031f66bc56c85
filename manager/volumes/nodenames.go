package volumes

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/store"
	"skein/runtime/shellquote"
)

// hasNamesake reports whether another node has the host name of a copy's node, as a machine that replaces a lost one often has.
func (c *Catalog) hasNamesake(cp *Copy) bool {
	isMember := func(n *store.Node) bool { return n.Id != cp.Node && n.Hostname == cp.Hostname }
	hasCopy := func(other *Copy) bool { return other.Node != cp.Node && other.Hostname == cp.Hostname }
	return slices.ContainsFunc(c.tx.Nodes(), isMember) || slices.ContainsFunc(c.Copies(cp.Name), hasCopy)
}

// nodeName names the node of a copy in a message.
func (c *Catalog) nodeName(cp *Copy) string {
	if c.hasNamesake(cp) {
		return fmt.Sprintf("%s (id %s)", cp.Hostname, cp.Node)
	}
	return cp.Hostname
}

// nodeArgument names the node of a copy in a command that a person is to copy.
func (c *Catalog) nodeArgument(cp *Copy) string {
	if c.hasNamesake(cp) {
		return cp.Node
	}
	return shellquote.Word(cp.Hostname)
}

// maxHosts bounds the nodes that a message names.
const maxHosts = 4

// hosts names the nodes of some copies, as "node a" or "nodes a and b".
func (c *Catalog) hosts(list []*Copy) string {
	sorted := slices.SortedStableFunc(slices.Values(list), func(a, b *Copy) int { return strings.Compare(a.Hostname, b.Hostname) })
	var names []string
	for _, cp := range sorted[:min(len(sorted), maxHosts)] {
		names = append(names, c.nodeName(cp))
	}
	if len(sorted) > maxHosts {
		names = append(names, fmt.Sprintf("%d more", len(sorted)-maxHosts))
	}
	if last := len(names) - 1; last > 0 {
		return "nodes " + strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return "node " + strings.Join(names, "")
}
