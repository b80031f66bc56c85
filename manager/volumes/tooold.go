package volumes

import (
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// A node that is too old for this leader is held back, and goes on running its tasks. Its reports still count: without them a volume
// would pass for unwritten after its task has written to it. But no task starts there, and its data is not moved, replaced or removed.

// CheckNotTooOld refuses a node of a release before the previous one. The node may be nil.
func CheckNotTooOld(n *store.Node) error {
	if !n.IsTooOld() {
		return nil
	}
	return errkind.Conflict(`the version of Skein on node %s is too old for the managers: run "skein upgrade --node %s"`, n.Hostname, shellquote.Word(n.Hostname))
}

// checkTasksCanStop refuses to replace a copy whose tasks would not hear that they must stop. They would go on serving, and write to a spare.
func (c *Catalog) checkTasksCanStop(cp *Copy) error {
	node := c.tx.Node(cp.Node)
	if !node.IsHeld() || len(c.tasksOn(cp)) == 0 {
		return nil
	}
	return CheckNotTooOld(node)
}
