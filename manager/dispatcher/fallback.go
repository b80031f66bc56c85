package dispatcher

import (
	"slices"

	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/store/updatestate"
)

// A deploy keeps an old task running until a new one has passed its monitor time. That task is out of rotation for as long as its
// successor serves, so the new version is live at once, and it returns the moment the successor ends, looks worse, or is rolled back.

// refreshFallbacks notes which services keep such a task, and marks the tasks whose rotation may have changed with another task's.
func (d *Dispatcher) refreshFallbacks(tx store.ReadTx, x *dirty) {
	changedTasks := x.keys[store.KindTask]
	for _, id := range x.keys[store.KindService] {
		rules := updatestate.Read(tx, id)
		keeps := rules.KeepsFallback && rules.Recall == nil
		if keeps == d.spread.keepsFallback[id] {
			continue
		}
		delete(d.spread.keepsFallback, id)
		if keeps {
			d.spread.keepsFallback[id] = true
		}
		for _, t := range tx.TasksByService(id) {
			x.mark(store.KindTask, t.ID)
		}
	}
	if len(d.spread.keepsFallback) == 0 {
		return
	}
	for _, id := range changedTasks {
		t, exists := tx.TaskRef(id)
		if !exists || !d.spread.keepsFallback[t.ServiceID()] {
			continue
		}
		for _, older := range tx.TasksBySlot(t.ServiceID(), t.Slot(), t.NodeID()) {
			if older.Live() && older.Generation < t.Generation() {
				x.mark(store.KindTask, older.ID)
			}
		}
	}
}

// standsBy reports whether a running task is only kept in case its successor fails.
func (d *Dispatcher) standsBy(tx store.ReadTx, t *store.Task) bool {
	if !d.spread.keepsFallback[t.ServiceID] {
		return false
	}
	return slices.ContainsFunc(tx.TasksBySlot(t.ServiceID, t.Slot, t.NodeID), func(next *store.Task) bool {
		inReach := next.NodeID == t.NodeID || !orchestrator.NodeCutOff(tx.Node(next.NodeID))
		return serving.Staying.Task(tx, next) && inReach && next.Generation > t.Generation
	})
}
