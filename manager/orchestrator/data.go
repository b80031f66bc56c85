package orchestrator

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/manager/volumes"
)

// dataGrace is how long a node may be away before a task that can run nowhere else is given up. Its successor could only wait for the same
// node, and would have it stopped on its return.
const dataGrace = 2 * time.Minute

// taskGrace is how long a task stays where it is after its node went down.
func (p *pass) taskGrace(t *store.Task, n *knownNode) time.Duration {
	grace := p.downGrace(n)
	if grace < dataGrace && volumes.Open(p.view, nil).Stays(p.svc, t) {
		return dataGrace
	}
	return grace
}

// soleWriter returns a volume that two tasks of a slot must not have at once, "" if there is none.
func (p *pass) soleWriter() string {
	if p.sole == nil {
		p.sole = new(volumes.Open(p.view, nil).SoleWriter(p.stored.Spec))
	}
	return *p.sole
}

// order is the one in which a slot's tasks are replaced, given the one that is asked for.
func (p *pass) order(asked swarm.UpdateOrder) swarm.UpdateOrder {
	if asked == swarm.UpdateOrderStartFirst && p.soleWriter() != "" {
		return swarm.UpdateOrderStopFirst
	}
	return asked
}
