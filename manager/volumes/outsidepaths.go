package volumes

import (
	"slices"

	"skein/manager/api/volume"
)

// What messages add for a path outside any project, which holds its tasks whether or not they write to it.

// adviceToUnpin returns sentences to append to a message about a volume, "" if that is no such path.
func (c *Catalog) adviceToUnpin(name string) string {
	if !c.isOutsideProject(name) {
		return ""
	}
	return ". " + volume.AdviceToUnpin
}

// adviceToForget names the command that drops the record of such a path on a node.
func (c *Catalog) adviceToForget(cp *Copy) string {
	node := cp.Hostname
	if c.hasNamesake(cp) {
		node = cp.Node
	}
	return volume.AdviceToForget(cp.Name, node, c.State(cp) == volume.Away)
}

// AdviceOnOutsidePath returns sentences to append to the refusal to remove a node, about the first such path there; "" if it has none.
func (c *Catalog) AdviceOnOutsidePath(node string) string {
	all := c.OfNode(node)
	i := slices.IndexFunc(all, func(cp *Copy) bool { return c.isStranded(cp) && c.isOutsideProject(cp.Name) })
	if i < 0 {
		return ""
	}

	cp := all[i]
	advice := ". Skein does not move " + cp.Name + ", which counts even if nothing was written"
	if c.IsBound(cp) {
		advice += c.adviceToUnpin(cp.Name)
	}
	return advice + ". " + c.adviceToForget(cp)
}
