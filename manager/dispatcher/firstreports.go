// This file has a new leader hold back the tasks that it places until it knows whether their siblings listen. A "service scale" that was
// sent during the election is carried out before any node has reported, and a node reads only the first assignment of a task.

package dispatcher

import (
	"time"

	"skein/manager/store"
)

// firstReports is the wait of a new leader for the nodes' reports of listeners. It ends with the leader's grace, since the siblings may
// have died with the former leader.
type firstReports struct {
	isAwaited bool
	heldTasks map[string]bool
}

// awaitFirstReports is called after the first round of a term. A task of that round must not be held back: its node may have it from the
// former leader, and would take its absence for a removal.
func (d *Dispatcher) awaitFirstReports() {
	if len(d.tasks) == 0 {
		return
	}

	d.firstReports = firstReports{isAwaited: true, heldTasks: map[string]bool{}}
	expire := func() {
		d.firstReports.isAwaited = false
		d.retryHeldTasks()
	}
	time.AfterFunc(grace, func() { _ = d.do(d.ctx, expire) }) // it fails only when the term is over
}

// retryHeldTasks has the next round decide anew for each task that is held back.
func (d *Dispatcher) retryHeldTasks() {
	for id := range d.firstReports.heldTasks {
		d.dirty.mark(store.KindTask, id)
		d.schedule()
	}
	clear(d.firstReports.heldTasks)
}
