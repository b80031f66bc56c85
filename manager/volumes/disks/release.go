package disks

import (
	"slices"

	"skein/manager/store"
)

// NodesAfterRelease returns the nodes that reach all cluster volumes of a task once no other task has them.
func NodesAfterRelease(tx store.ReadTx, t *store.Task) []*store.Node {
	nodes := slices.Clone(tx.Nodes())
	for _, want := range Wants(tx, t) {
		doc, wait := find(tx, want)
		if wait.Why != "" {
			return nil
		}
		reach := doc.Value.Nodes(tx)
		nodes = slices.DeleteFunc(nodes, func(node *store.Node) bool { return !slices.Contains(reach, node.Id) })
	}
	return nodes
}
