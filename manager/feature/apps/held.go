package apps

import (
	"slices"

	"skein/manager/api/health"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// When many nodes fall silent at once, the leader holds them back instead of marking them down. That only delays the replacement of their
// tasks: people are told as they are of one dead machine.

// heldNodes raises NodeDown for each node that is held back for its silence.
func (f *findings) heldNodes(tx store.ReadTx) {
	nodes := tx.Nodes()
	held := slices.DeleteFunc(slices.Clone(nodes), func(n *store.Node) bool { return !n.IsHeld() || n.AwaitsUpgrade() })
	if len(held) == 0 {
		return
	}

	// All texts name one time, by which all have been marked down.
	last := slices.MaxFunc(held, func(a, b *store.Node) int { return a.HeldUntil().Compare(b.HeldUntil()) })
	advice := health.HoldAdvice(store.ClusterLabels(tx))

	for _, n := range held {
		c := quietIfDrained(ofNode(health.NodeDown, n), n)
		c.State = health.Down
		c.HeldUntil = last.HeldUntil()
		f.raise(c, "%d of %d nodes are unreachable, including %s: %s. %s", len(held), len(nodes), n.Hostname, health.HoldText(c.HeldUntil), advice)
	}
}

// nodeTooOld raises NodeTooOld for a node that is held back for its version. Its tasks still count, since it reports on them.
func (f *findings) nodeTooOld(n *store.Node) {
	if !n.AwaitsUpgrade() {
		return
	}

	f.raise(quietIfDrained(ofNode(health.NodeTooOld, n), n),
		"node %s runs a version of Skein that is too old: it keeps its tasks, but gets no new ones and no changed routes. Run: skein upgrade --node %s",
		n.Hostname, shellquote.Word(n.Hostname))
}

// blameHeldNode names the held node that keeps a service from having its tasks as the cause, so that a lost zone is not told app by app.
func (v *verdict) blameHeldNode() {
	if v.heldNode == "" {
		return
	}

	effects := []health.Code{health.FewTasks}
	if v.Has(health.NoTask) {
		effects = []health.Code{health.NoTask, health.Requests, health.Hangs}
	}
	for i, r := range v.Reasons {
		if slices.Contains(effects, r.Code) {
			v.Reasons[i].Cause = v.heldNode
		}
	}
}
