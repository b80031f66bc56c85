package volumes

import (
	"crypto/sha256"
	"fmt"

	"skein/manager/api/volume"
)

// Inherited is the identity that a restored backup has brought along. It holds for as long as the copy's own one is InPlaceOf, so a reset
// ends it.
type Inherited struct{ Identity, InPlaceOf string }

// Identity names the data of a copy. It stays the same through moves and failovers, and a restored backup brings its own. A volume that is
// created again or reset has another one, so its backups are never taken for newer ones of the former data.
func (c *Copy) Identity() string {
	own := c.ownIdentity()
	if c.Inherited.InPlaceOf == own {
		return c.Inherited.Identity
	}
	return own
}

func (c *Copy) ownIdentity() string {
	const bytes = 4 // Only the identities of one volume's name are ever compared.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", c.Stamp.ID, c.Origin))
	return fmt.Sprintf("%x", sum[:bytes])
}

// originOf returns the Origin of a copy that takes the place of others with a stamp and a state.
func originOf(stamp Stamp, replaced []*Copy, state volume.State) uint64 {
	if state == volume.New {
		return stamp.Generation
	}
	var origin uint64
	for _, cp := range replaced {
		if cp.Stamp.ID == stamp.ID {
			origin = max(origin, cp.Origin)
		}
	}
	return origin
}

// InOrder reports whether a copy is known to be usable now. A restored state does not know that until the copy's node has reported.
func (c *Catalog) InOrder(cp *Copy) bool {
	return c.State(cp) == volume.Ready && !c.isBehind(cp.Node)
}

// HasReported reports whether a node has listed its volumes since the cluster was last recovered. The lost machines of a restored state
// never do, although the state has them as ready at first.
func (c *Catalog) HasReported(node string) bool {
	return lastReports.Get(c.tx, node).Version != 0 && !c.isBehind(node)
}
