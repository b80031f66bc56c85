package dispatcher

import (
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// A node of a release before the previous one would misread today's tasks and tables: one of the first ignores the passwords of routes.
// So it is held back. It gets nothing new, and its tasks stay where they are and keep their traffic.
//
// It keeps its session all the same. So the leader hears when a task of it ends or the machine dies, and the node learns of new
// managers and root certificates.

// tooOldStatus is the status of a node while it is held back for its version.
func tooOldStatus(rec *store.Node) *api.NodeStatus {
	message := fmt.Sprintf("its version of Skein is too old for the managers: run \"skein upgrade --node %s\"", shellquote.Word(rec.Hostname))
	return &api.NodeStatus{NodeId: rec.Id, State: nodeUnknown, Message: message, HeldUntil: api.HeldUntilUpgraded}
}

// HoldTooOld returns the changes that hold back the workers which an earlier leader has left ready, although they are too old for this
// one. A new leader writes them before it places any task. The hello of a worker that has been upgraded meanwhile ends its hold.
//
// A manager with such a record has either been upgraded, like the leader itself, or is about to be marked down.
func HoldTooOld(tx store.ReadTx) (changes []*api.Change) {
	for _, rec := range tx.Nodes() {
		if rec.IsTooOld() && rec.Role == api.RoleWorker && rec.Status.GetState() == nodeReady {
			changes = append(changes, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: tooOldStatus(rec)}})
		}
	}
	return changes
}

// isHeldBack reports whether there is a session, and its node is too old.
func (s *session) isHeldBack() bool { return s != nil && s.isTooOld }

// getsTables reports whether a node is told of changed tables now.
func (n *node) getsTables() bool {
	return n.session != nil && n.session.greeted && !n.session.isTooOld
}

// getsAssignments reports whether a node is told of changed tasks now. One that is too old is told only while it is drained: then its
// tasks have to stop, and none is placed there.
func (n *node) getsAssignments() bool {
	if n.session == nil || !n.session.greeted {
		return false
	}
	return !n.session.isTooOld || n.rec.Availability == string(swarm.NodeAvailabilityDrain)
}

// followsFromTables reports whether a message depends on the tables that a node has. Those of a node that is held back are stale.
func followsFromTables(m *api.AgentMessage) bool { return m.GetAck() != nil || m.GetFacts() != nil }

// isJoining reports whether a node has never had a session. Only its first hello tells its version.
func isJoining(rec *store.Node) bool { return rec.FeatureLevel == 0 }

// refuseJoin returns the error for a node that is too old to join. The node asks again until its "swarm join" gives up and prints the
// last error, so its record stays for as long as it asks.
func (d *Dispatcher) refuseJoin(n *node, now time.Time) error {
	n.fenced, n.held = false, false
	n.seen.set(now)
	d.lease(n, now.Add(lease))

	return errkind.Precondition("the version of Skein on %s is too old for this cluster: install %s or later there, and join again",
		n.rec.Hostname, api.PreviousRelease)
}

// removeRefused removes the record of a node that has given up joining. It has never had a task.
func (d *Dispatcher) removeRefused(n *node) {
	rec := n.rec
	d.down(n, "its version of Skein was too old to join") // That stays if this leader does not get to the removal.

	d.wg.Go(func() {
		_, err := d.cfg.Store.Update(d.ctx, func(tx store.WriteTx) error {
			if now := tx.Node(rec.Id); now != nil && isJoining(now) {
				tx.Add(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: rec.Id}})
			}
			return nil
		})
		d.cfg.Log.Warn("a node was too old to join, and is removed", "hostname", rec.Hostname, "needs", api.PreviousRelease, "err", err)
	})
}
