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

// dataRules are what a service's data means for its tasks, during one pass.
type dataRules struct {
	view store.ReadTx
	svc  *store.Service
	sole *string // nil: not looked up yet
}

// grace is how long a task stays where it is after its node went down, given the time that labels ask for.
func (d *dataRules) grace(t *store.Task, asked time.Duration) time.Duration {
	if asked < dataGrace && volumes.Open(d.view, nil).Stays(d.svc, t) {
		return dataGrace
	}
	return asked
}

// soleWriter returns a volume that two tasks of a slot must not have at once, "" if there is none.
func (d *dataRules) soleWriter() string {
	if d.sole == nil {
		d.sole = new(volumes.Open(d.view, nil).SoleWriter(d.svc.Spec))
	}
	return *d.sole
}

// order is the one in which a slot's tasks are replaced, given the one that is asked for. Two tasks must not write to one volume,
// nor claim to be the same member of a set.
func (d *dataRules) order(asked swarm.UpdateOrder) swarm.UpdateOrder {
	if asked == swarm.UpdateOrderStartFirst && (memberstate.IsMember(d.svc) || d.soleWriter() != "") {
		return swarm.UpdateOrderStopFirst
	}
	return asked
}

// isLockedOut reports whether the only task of a slot waits for a directory that another database server keeps.
func (p *pass) isLockedOut(s *slot) bool {
	return len(s.wanted) == 1 && len(s.leave) == 0 && volumes.LockedOut(p.view, s.wanted[0]) != ""
}
