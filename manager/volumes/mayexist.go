package volumes

import (
	"slices"

	"skein/manager/store"
)

// MayExist reports whether a node has a volume of a name, of whichever kind, or whether that cannot be ruled out. A record also stands for
// a volume that is empty so far, or whose node is down.
func (c *Catalog) MayExist(name string) bool {
	if len(c.Copies(name)) > 0 {
		return true
	}

	return slices.ContainsFunc(c.tx.Nodes(), func(n *store.Node) bool {
		last := lastReports.Get(c.tx, n.Id).Value
		hasListedAll := last.ListsUntracked && !c.isBehind(n.Id)
		return !hasListedAll || slices.Contains(last.Untracked, name)
	})
}
