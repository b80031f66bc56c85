package answers

import (
	"cmp"
	"reflect"
	"slices"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file tells the orchestrator and the proxies what to do with old tasks while answers are judged: see package updatestate.

// hold is what the old tasks of one service are needed for.
type hold struct {
	update updatestate.Hold
	recall *route.Split // nil: they get no requests beside their successors
}

// addHold keeps the stronger of two holds, since several routed services may be comparing one backend.
func (o Outcome) addHold(serviceID string, added hold) {
	held := o.holds[serviceID]
	o.holds[serviceID] = hold{update: max(held.update, added.update), recall: cmp.Or(added.recall, held.recall)}
}

// KeepUpdating makes Hold keep the update of a service from completing, whether or not it has routes. The outcome must have no fault.
func (o Outcome) KeepUpdating(serviceID string) {
	o.addHold(serviceID, hold{update: updatestate.HoldCompletion})
}

// Hold writes what the outcome asks of the old tasks of a change's services, where the store says otherwise.
func (o Outcome) Hold(tx store.WriteTx, serviceIDs []string) {
	for _, id := range serviceIDs {
		have, want := updatestate.Read(tx, id), o.holds[id]
		if have.Hold != want.update {
			tx.Add(updatestate.SetHold(id, want.update))
		}
		if !reflect.DeepEqual(have.Recall, want.recall) {
			tx.Add(updatestate.SetRecall(id, want.recall))
		}
	}
}

// Release lets the old tasks of services go. Each end of a change must call it.
func Release(tx store.WriteTx, serviceIDs []string) { Outcome{}.Hold(tx, serviceIDs) }

// HoldForRollback keeps all requests from a version that gets none, while a rollback replaces its tasks. A share would not shrink with them.
func HoldForRollback(tx store.WriteTx, serviceIDs []string) {
	rest := Outcome{holds: map[string]hold{}}
	for _, id := range serviceIDs {
		if recall := updatestate.Read(tx, id).Recall; recall != nil && recall.Percent == 0 {
			rest.holds[id] = hold{recall: recall}
		}
	}
	rest.Hold(tx, serviceIDs)
}

// HandOver undoes the release of a service's old task in the transaction in which one change supersedes another. That task may be the
// only one that works.
func HandOver(tx store.WriteTx, serviceID string) {
	rules := updatestate.Read(tx, serviceID)
	if rules.Hold == updatestate.NoHold {
		return
	}

	tx.Add(updatestate.SetHold(serviceID, updatestate.HoldCapacity))
	if rules.KeepsFallback {
		tx.Add(updatestate.SetKeepsFallback(serviceID, true))
	}
	if rules.Recall != nil {
		tx.Add(updatestate.SetRecall(serviceID, rules.Recall))
	}
}

// inheritedRecall returns the recall that a superseded change has left, for as long as tasks of its version serve beside old ones.
func (r *review) inheritedRecall() *route.Split {
	rules := updatestate.Read(r.tx, r.svc.Id)
	doubted := VersionOf(r.tx, r.svc.Id, func(t *store.Task) bool { return slices.Contains(rules.RecalledRevisions(), t.Revision) })
	if doubted.Tasks == 0 || r.old.Tasks == 0 {
		return nil
	}

	split := *rules.Recall
	split.Revisions = doubted.Revisions
	return &split
}
