package dispatcher

import (
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// refreshOOMRanks ranks the tasks of the changed services anew. A rank depends on a task's siblings, so it changes without the task.
func (d *Dispatcher) refreshOOMRanks(tx store.ReadTx, x *dirty) {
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
		before := d.spread.oomRanks[id]
		var now orchestrator.OOMRanks
		// Nothing that is wrong with one service may end the round, which serves all nodes.
		err := store.Try(func() { now = orchestrator.OOMRanksOf(tx, tx.Service(id), before) })
		if err != nil || now == before {
			continue
		}

		d.spread.oomRanks[id] = now
		if now == (orchestrator.OOMRanks{}) {
			delete(d.spread.oomRanks, id)
		}

		changed := []string{before.Protected, now.Protected}
		if now.HasExtras != before.HasExtras || now.Statefulness != before.Statefulness {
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

// oomRank has the fields of an assignment that decide a task's OOM score. It is part of each taskEntry, and so kept small.
type oomRank struct {
	isExtra      bool
	statefulness uint8 // an api.Statefulness
}

// oomRankOf lets an ended task keep the rank that was sent, so that it is not sent again.
func (d *Dispatcher) oomRankOf(t *store.Task, e *taskEntry) oomRank {
	if !t.Live() {
		return e.oomRank
	}

	ranks := d.spread.oomRanks[t.ServiceID]
	return oomRank{isExtra: ranks.IsExtra(t.ID), statefulness: uint8(ranks.Statefulness)}
}
