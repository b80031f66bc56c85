package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/volumes"
)

// A node that is marked down may only be cut off, and an order to stop cannot be taken back. So its running tasks get no such order at
// first. Each gets a stand-in, which is prepared at READY; if the task comes back before the stand-in is told to start, it stays.

// reunionTime is how long after one node has come back the others of the same partition are waited for. Without it the first one to
// reconnect would be given the work of all the others.
const reunionTime = 5 * time.Second

func isStandIn(t *store.Task) bool {
	return t.Restarts.GetPredecessor() == api.Predecessor_UNREACHABLE
}

// AwaitsNode reports whether a task is held at READY only until it has a node, because the node of its predecessor may come back.
func AwaitsNode(view store.ReadTx, t *store.Task) bool {
	if t.Desired != api.TaskReady {
		return false
	}
	if isStandIn(t) {
		return true
	}
	if t.NodeID != "" {
		return false
	}

	slot := view.TasksBySlot(t.ServiceID, t.Slot, "")
	isOnDownNode := func(old *store.Task) bool { return old.Live() && OnDownNode(view, old) }
	isOnLivingNode := func(old *store.Task) bool { return old.Live() && !OnDownNode(view, old) }
	return slices.ContainsFunc(slot, isOnDownNode) && !slices.ContainsFunc(slot, isOnLivingNode)
}

// Unreachable reports whether a task is only still wanted because its node may come back. It does not count as one of its service's.
func Unreachable(view store.ReadTx, t store.TaskRef, now time.Time) bool {
	if !serving.LastHeard.Ref(view, t) || downSince(view.Node(t.NodeID())) == 0 {
		return false
	}
	svc := view.Service(t.ServiceID())
	if svc == nil || svc.Job() {
		return false
	}
	v := newCache().viewOf(view, svc, now)
	return v.lostAt(t.Task(), v.node(view, t.NodeID())) <= v.now
}

// DownGraceEnd reports whether a node is down, and returns when the tasks of a service there count as lost.
func DownGraceEnd(tx store.ReadTx, svc *store.Service, nodeID string) (until time.Time, down bool) {
	since := downSince(tx.Node(nodeID))
	if since == 0 {
		return time.Time{}, false
	}
	v := newCache().viewOf(tx, svc, time.Now())
	return time.Unix(0, since).Add(v.downGrace(v.node(tx, nodeID))), true
}

// mayComeBack reports whether a lost task may go on if its node returns.
func (v *serviceView) mayComeBack(t *store.Task) bool {
	if v.svc.Job() || t.State != api.TaskRunning {
		return false
	}
	node, spec := v.view.Node(t.NodeID), v.svc.Revs[t.Revision]
	if downSince(node) == 0 || node.Availability == string(swarm.NodeAvailabilityDrain) || spec == nil {
		return false
	}
	// The rule of one writer comes first. A cluster volume is only fenced for a task that was told to stop, and a stand-in takes its
	// data while it is prepared. Data that stays on its node is safe: whatever hands it to another node stops its tasks.
	if volume.NeedsCSI(spec.TaskTemplate.ContainerSpec) {
		return false
	}
	return t.Slot == 0 || v.soleWriter() == "" || volumes.Open(v.view, nil).Stays(v.svc, t)
}

// findUnreachable picks the lost task that the slot keeps in case it comes back. It counts as lost only until it has a stand-in.
func (p *pass) findUnreachable(s *slot) {
	if len(s.lost) == 0 || slices.ContainsFunc(slices.Concat(s.wanted, s.leave), p.serves) {
		return
	}
	i := slices.IndexFunc(s.lost, p.mayComeBack)
	if i < 0 {
		return
	}
	s.unreachable = s.lost[i]
	next := s.newest()
	hasStandIn := next != s.unreachable && (next.Desired <= api.TaskRunning || isStandIn(next) && ownEnd(p.svc, next))
	if hasStandIn || !p.mayReplace(s.unreachable) {
		s.lost = slices.Delete(slices.Clone(s.lost), i, i+1)
	}
}

// retireLost stops the lost tasks of a slot, but for the one that may come back.
func (p *pass) retireLost(s *slot) {
	for _, t := range s.lost {
		if t != s.unreachable {
			p.shutdown(s, t)
		}
	}
}

// takeOver reports whether next may be told to start in a slot whose task is unreachable. Stop-first, that task is told to stop in the
// same transaction. Start-first, it is stopped when next serves.
func (p *pass) takeOver(s *slot, next *store.Task) bool {
	if !p.prepared(next) {
		return false
	}
	back := p.view.Node(next.NodeID).GetStatus().GetSince()
	if until := back + int64(reunionTime); back > downSince(p.view.Node(s.unreachable.NodeID)) && until > p.now {
		s.wakeAt(until)
		return false
	}
	if p.mayStop(s, s.unreachable, next, p.order()) {
		p.shutdown(s, s.unreachable)
	}
	return true
}

// predecessorOf says what a task that is created now replaces.
func (p *pass) predecessorOf(s *slot) api.Predecessor {
	// The successor of a drained task has no claim to its room, which is on a node that takes no tasks.
	leavesRoom := func(t *store.Task) bool { return p.serves(t) && !p.drained(t) }
	// A successor that lost its node before it ran hands its claim on.
	hadClaim := func(t *store.Task) bool {
		return t.Started == 0 && !ownEnd(p.svc, t) && t.Restarts.GetPredecessor() == api.Predecessor_SERVING
	}
	switch {
	case s.unreachable != nil:
		return api.Predecessor_UNREACHABLE
	case slices.ContainsFunc(s.wanted, leavesRoom), slices.ContainsFunc(s.leave, leavesRoom), slices.ContainsFunc(s.lost, hadClaim):
		return api.Predecessor_SERVING
	case p.resumesHandover(s):
		return api.Predecessor_SERVING
	}
	return api.Predecessor_NOT_RUNNING
}

// resumesHandover reports whether a global slot still stops its old version during an update. If its node was down for a moment, the first
// successor is gone, and nothing hands its claim on. Without one, the next would pass for stranded while it waits for the host port.
func (p *pass) resumesHandover(s *slot) bool {
	if s.node == "" || !isUpdating(p.svc) {
		return false
	}

	return slices.ContainsFunc(s.tasks, func(t *store.Task) bool {
		isStopping := t.State == api.TaskRunning && t.Desired == api.TaskShutdown
		return isStopping && !p.clean(t)
	})
}
