package volumes

import (
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/manager/store"
)

// The rules for a cluster after a disaster, whose records are older than the disks.

// presume notes that a recovered state has taken a copy for the newest on the word of its stamp alone. lastKnown is the generation that
// the state had for the volume, 0 if it had none.
func (c *Catalog) presume(cp *Copy, lastKnown uint64) {
	if c.awaitsFirstReport(cp.Node) && cp.Stamp.Generation > max(1, lastKnown) {
		cp.PresumedSince = max(1, lastKnown)
	}
}

// awaitsFirstReport reports whether this is a recovered state that has not had a whole report of a node. Unlike isBehind, that includes
// a node which the backup did not know.
func (c *Catalog) awaitsFirstReport(node string) bool {
	generation := c.tx.Cluster().GetGeneration()
	return generation != 0 && lastReports.Get(c.tx, node).Value.Generation != generation
}

// dispute puts a copy that was about to count as a spare in conflict with the one that is presumed to be newer.
//
// A higher generation does not prove newer data. The same backup may have been restored before, and that state, which knew no better, may
// have let tasks write to the older copy, or have given the same generation to other data. Nothing on the disks tells, so the order in
// which the two nodes report must not decide.
func (c *Catalog) dispute(older *Copy, found Stamp) {
	if twin := c.twin(older); twin != nil && twin.PresumedSince != 0 {
		return // It may be the very same disk, on a machine that has joined again.
	}
	for _, newer := range c.Data(older.Name) {
		if newer.PresumedSince == 0 || newer.Stamp.ID != found.ID || newer.State != volume.Ready {
			continue
		}
		// A copy from before the last known generation was outdated when the backup was made, and no restored state has used it.
		if found.Generation < newer.PresumedSince || found.Generation > newer.Stamp.Generation {
			continue
		}
		older.State = volume.Conflict
		older.Stamp = found
		older.Before = nil
		newer.State = volume.Conflict
		newer.PresumedSince = 0
		c.put(newer)
		return
	}
}

// RestoreState says whether a copy that a person has restored beside another may take that one's place.
type RestoreState string

// The states. A copy that was not restored has none.
const (
	// RestoreWaiting means that no task has started on any copy of the volume since the restore.
	RestoreWaiting RestoreState = "waiting"
	// RestorePassedOver means that one has, so the restored copy is either in use or outdated.
	RestorePassedOver RestoreState = "passed-over"
)

// noteStart records that a task starts or runs on a copy, which settles what was open about the volume's copies.
func (c *Catalog) noteStart(cp *Copy) {
	cp.PresumedSince = 0
	cp.Unstarted = false
	for _, other := range c.Copies(cp.Name) {
		if other.Restore == RestoreWaiting {
			other.Restore = RestorePassedOver
			c.put(other)
		}
	}
}

// useRestored has a restored copy take the place of the volume's only other one, if a person has removed that one's node.
// The two commands together say what "volume adopt" says, in either order.
func (c *Catalog) useRestored(name string) {
	data := c.Data(name)
	if len(data) != 2 {
		return
	}
	lost, restored := data[0], data[1]
	if c.State(lost) != volume.Lost {
		lost, restored = restored, lost
	}
	if c.State(lost) != volume.Lost || restored.Restore != RestoreWaiting || !c.InOrder(restored) {
		return
	}
	// A standby copy is most likely newer than any backup.
	if c.tx.Node(lost.Standby) != nil {
		return
	}
	c.replace(name, []*Copy{lost}, c.tx.Node(restored.Node), volume.Ready)
}

// useAllRestored calls useRestored for each volume that has a copy on a removed node, up to the bound of a transaction.
func (c *Catalog) useAllRestored() {
	lostKeys := slices.DeleteFunc(copies.Names(c.tx, ""), func(key string) bool {
		_, node, _ := strings.Cut(key, "/")
		return c.tx.Node(node) != nil
	})
	for _, key := range lostKeys {
		if len(c.changed) >= maxChanged {
			return
		}
		_ = store.Try(func() { // A record that does not decode must not hold up the others. Lists report it.
			if lost := c.load(key); lost != nil {
				c.useRestored(lost.Name)
			}
		})
	}
}
