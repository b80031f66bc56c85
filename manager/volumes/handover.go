package volumes

import (
	"cmp"
	"fmt"

	"skein/manager/api/volume"
	"skein/manager/store"
)

// What standby copies and moves of running volumes need of the records.

// Moved links the stamp that a move or a failover has given a copy to the generations before it.
type Moved struct {
	From uint64
	To   Stamp
}

// ContinuesFrom returns the oldest generation of which this copy is a later state. Moves and failovers keep it. Whatever else gives a copy a
// new stamp, such as a restore, a reset or an adoption, makes it the copy's own generation.
func (c *Copy) ContinuesFrom() uint64 {
	if c.Moved.To == c.Stamp {
		return c.Moved.From
	}
	return c.Stamp.Generation
}

// Continues reports whether this copy is the data that had a stamp, with nothing but the app's writes since.
func (c *Copy) Continues(earlier Stamp) bool {
	return earlier.ID == c.Stamp.ID && c.ContinuesFrom() <= earlier.Generation && earlier.Generation <= c.Stamp.Generation
}

// heldBack returns why no task starts on a copy that may be in order, "" if one may.
func (c *Catalog) heldBack(cp *Copy) string {
	if switching := c.switchOf(cp); switching != nil {
		return c.whySwitching(switching)
	}
	if cp.Leaving != "" {
		return fmt.Sprintf("volume %s is being moved to node %s", cp.Name, cp.Leaving)
	}
	if n := c.tx.Node(cp.Standby); n != nil && c.isBehind(n.Id) {
		return fmt.Sprintf("volume %s may have failed over to node %s, which has not reported since the cluster was recovered: bring that node back, or remove it",
			cp.Name, n.Hostname)
	}
	return ""
}

// NoteStandby records the node that has a standby copy of a copy; "": none has.
func (c *Catalog) NoteStandby(cp *Copy, node string) {
	cp.Standby = node
	c.put(cp)
}

// Vacate ends the tasks of a copy, lets none start on it, and reports whether all have ended. With a nil node they may start again.
func (c *Catalog) Vacate(cp *Copy, to *store.Node) bool {
	cp.Leaving = ""
	if to != nil {
		cp.Leaving = cmp.Or(to.Hostname, to.Id)
		c.stopTasksOn(cp)
	}
	c.put(cp)
	return len(c.tasksOn(cp)) == 0
}

// HandOver puts a copy that a node is about to get in the place of one, and returns its identity. That outranks both the old one and the
// generation that the node's files have. Tasks wait until the node has data of this very identity.
func (c *Catalog) HandOver(old *Copy, to *store.Node, generation uint64) Stamp {
	size := old.Size
	continuesFrom := old.ContinuesFrom()
	c.replace(old.Name, []*Copy{old}, to, volume.Ready)
	next := c.On(old.Name, to.Id)
	next.Stamp.Generation = max(next.Stamp.Generation, generation+1)
	next.Moved = Moved{From: continuesFrom, To: next.Stamp}
	next.Unchecked = false
	next.Size = size
	c.put(next)
	return next.Stamp
}
