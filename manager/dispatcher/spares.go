package dispatcher

import (
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// refreshSpares decides anew which tasks of the changed services are spare. That depends on a task's siblings, so it changes without the task.
func (d *Dispatcher) refreshSpares(tx store.ReadTx, x *dirty) {
	services := map[string]bool{}
	for _, id := range x.keys[store.KindService] {
		services[id] = true
	}
	for _, id := range x.keys[store.KindTask] {
		if t, exists := tx.TaskRef(id); exists {
			services[t.ServiceID()] = true
		}
	}

	for id := range services {
		before := d.spread.spares[id]
		var now orchestrator.Spares
		// Nothing that is wrong with one service may end the round, which serves all nodes.
		err := store.Try(func() { now = orchestrator.SparesOf(tx, tx.Service(id)) })
		if err != nil || now == before {
			continue
		}

		d.spread.spares[id] = now
		if !now.Exist {
			delete(d.spread.spares, id)
		}

		changed := []string{before.Kept, now.Kept}
		if now.Exist != before.Exist {
			tx.EachTaskOfService(id, func(t store.TaskRef) bool {
				changed = append(changed, t.ID())
				return true
			})
		}
		for _, task := range changed {
			if e := d.tasks[task]; e != nil {
				d.touch(e, task)
			}
		}
	}
}

// isSpare returns the value of Assignment.Spare. An ended task keeps the one that was sent, so that it is not sent again.
func (d *Dispatcher) isSpare(t *store.Task, e *taskEntry) bool {
	if !t.Live() {
		return e.spare
	}
	return d.spread.spares[t.ServiceID].Has(t.ID)
}
