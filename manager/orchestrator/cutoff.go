package orchestrator

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file says what a blocked tunnel means for the tasks behind it. They run, but other nodes cannot reach them. So they replace no
// task that can be reached, and they move if that costs no data.

// NodeCutOff reports whether work and traffic should avoid a node because of its tunnel. The record may be nil.
func NodeCutOff(node *store.Node) bool {
	return node.Conditions().Actionable().Has(api.NodeCondition_OVERLAY_BLOCKED)
}

// cutOff reports whether a task needs the tunnel, and its node's is blocked.
func (v *serviceView) cutOff(t *store.Task) bool {
	n := v.node(v.view, t.NodeID)
	return n != nil && NodeCutOff(n.rec) && needsTunnel(v.svc, t)
}

func needsTunnel(svc *store.Service, t *store.Task) bool {
	onMesh := func(port *api.PortConfig) bool { return !onHost(port) }
	return len(t.Attachments) > 0 || slices.ContainsFunc(svc.Ports, onMesh) || len(route.Of(svc.Spec.Labels)) > 0
}

func onHost(port *api.PortConfig) bool { return port.Mode == string(swarm.PortConfigPublishModeHost) }

// uselessSuccessor reports whether a task is cut off while an older one of its slot serves and is not.
func (v *serviceView) uselessSuccessor(t *store.Task) bool {
	if t.Slot == 0 || !v.cutOff(t) {
		return false
	}
	return slices.ContainsFunc(v.view.TasksBySlot(t.ServiceID, t.Slot, ""), func(old *store.Task) bool {
		return old.Generation < t.Generation && v.serves(old) && !v.cutOff(old)
	})
}

// retriesBeyondTunnel reports whether such a successor is given up for one on another node.
func (p *pass) retriesBeyondTunnel(s *slot, t *store.Task) bool {
	if t.Slot == 0 || p.svc.Job() || !p.cutOff(t) {
		return false
	}
	s.wakeAt(p.now + int64(roomPoll)) // also for leavesBlockedNode: room that becomes free elsewhere does not touch this slot
	aboutToStart := t.Desired == api.TaskReady && t.StartAfter <= p.now && t.Restarts.GetPredecessor() == api.Predecessor_SERVING &&
		!slices.ContainsFunc(s.tasks, func(other *store.Task) bool { return other != t && other.Live() })
	return (aboutToStart || p.uselessSuccessor(t)) && !alreadyRetried(p.view, t) && p.room().FitsElsewhere(t)
}

// yieldsRoom reports whether old is stopped although next is cut off, for lack of room on a better node. That helps only if next
// will then give way to a task in that room: before it starts, or by a move.
func (p *pass) yieldsRoom(s *slot, old, next *store.Task, order swarm.UpdateOrder) bool {
	if next.Desired != api.TaskReady && !p.isMovable(next) {
		return false
	}
	return (order == swarm.UpdateOrderStopFirst || p.mayGiveWay(s, old)) && p.takeRoomOf(s, old)
}

// isMovable reports whether nothing ties a task to its node. Clients of a host port come to that very node, without the tunnel.
// A member of a set stays too, because a move would run it twice.
func (v *serviceView) isMovable(t *store.Task) bool {
	if v.isMember || slices.ContainsFunc(v.svc.Ports, onHost) || !conditionAllows(v.svc, t) {
		return false
	}
	return v.soleWriter() == "" && !holdsData(v.view, t) && !sharesNetworkWithData(v.view, t)
}

// leavesBlockedNode reports whether a running replica is to be replaced on a node that can be reached.
func (v *serviceView) leavesBlockedNode(t *store.Task) bool {
	if !v.cutOff(t) || !v.isMovable(t) {
		return false
	}
	// A successor may have taken the last room itself, and that must not call the move off.
	hasSuccessor := slices.ContainsFunc(v.view.TasksBySlot(t.ServiceID, t.Slot, ""), func(next *store.Task) bool {
		return next.Generation > t.Generation && next.Desired <= api.TaskRunning && !v.cutOff(next)
	})
	return hasSuccessor || v.room().FitsElsewhere(t)
}

// holdsData reports whether a replica may have written something on its node that a successor elsewhere would lack.
func holdsData(view store.ReadTx, t *store.Task) bool {
	svc := view.Service(t.ServiceID)
	if t.Slot == 0 || svc == nil || svc.Revs[t.Revision] == nil {
		return false
	}
	if container := svc.Revs[t.Revision].TaskTemplate.ContainerSpec; container != nil && slices.ContainsFunc(container.Mounts, volume.MayKeepWrites) {
		return true
	}
	catalog := volumes.Open(view, nil)
	return catalog.Stays(svc, t) || catalog.HasData(svc)
}

// sharesNetworkWithData reports whether a task may depend on one that has to stay on its node. An app beside its database still answers
// the clients of that node, and would answer nobody after a move.
func sharesNetworkWithData(view store.ReadTx, t *store.Task) bool {
	shared := func(theirs *api.Attachment) bool {
		return slices.ContainsFunc(t.Attachments, func(own *api.Attachment) bool { return own.NetworkId == theirs.NetworkId })
	}
	found := false
	view.EachTaskOfNode(t.NodeID, func(ref store.TaskRef) bool {
		if ref.ServiceID() != t.ServiceID && ref.Desired() <= api.TaskRunning {
			other := ref.Task()
			found = slices.ContainsFunc(other.Attachments, shared) && holdsData(view, other)
		}
		return !found
	})
	return found
}
