package orchestrator

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/volumes"
)

// dataGrace is how long a node may be away before a task that can run nowhere else is given up. Its successor could only wait for the same
// node, and would have it stopped on its return.
const dataGrace = 2 * time.Minute

// lostAt returns when a task on a node that is down counts as lost.
func (v *serviceView) lostAt(t *store.Task, n *knownNode) int64 {
	grace := v.downGrace(n)
	if grace < dataGrace && volumes.Open(v.view, nil).Stays(v.stored, t) {
		grace = dataGrace
	}
	return n.downSince() + int64(grace)
}

// soleWriter returns a volume that two tasks of a slot must not have at once, "" if there is none.
func (v *serviceView) soleWriter() string {
	if v.sole == nil {
		v.sole = new(volumes.Open(v.view, nil).SoleWriter(v.stored.Spec))
	}
	return *v.sole
}

// allowedOrder is the order in which a slot's tasks are replaced, given the one that is asked for. Two tasks must not write to one volume,
// nor claim to be the same member of a set.
func (v *serviceView) allowedOrder(asked swarm.UpdateOrder) swarm.UpdateOrder {
	if asked == swarm.UpdateOrderStartFirst && (memberstate.IsMember(v.stored) || v.soleWriter() != "") {
		return swarm.UpdateOrderStopFirst
	}
	return asked
}

// isLockedOut reports whether the only task of a slot waits for a directory that another database server keeps.
func (p *pass) isLockedOut(s *slot) bool {
	return len(s.wanted) == 1 && len(s.leave) == 0 && volumes.LockedOut(p.view, s.wanted[0]) != ""
}
