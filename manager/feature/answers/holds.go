package answers

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file tells the orchestrator and the proxies what to do with old tasks while answers are judged: see package updatestate.

// hold is what the old tasks of one service are needed for.
type hold struct {
	keeps      bool         // the update does not advance
	unfinished bool         // it may advance, but not complete
	recall     *route.Split // nil: they get no requests beside their successors
}

// Hold writes what the outcome asks of the old tasks of a change's services, where the store says otherwise.
func (o Outcome) Hold(tx store.WriteTx, serviceIDs []string) {
	for _, id := range serviceIDs {
		want := o.holds[id]
		tx.Add(changeWait(tx, id, want)...)
		tx.Add(changeRecall(tx, id, want.recall)...)
	}
}

func changeWait(tx store.ReadTx, serviceID string, want hold) []*api.Change {
	waits := want.keeps || want.unfinished
	waited := updatestate.Has(tx, updatestate.AwaitsAnswers, serviceID)
	switch {
	case !waits && !waited:
		return nil
	case !waits:
		return []*api.Change{updatestate.AwaitsAnswers.Delete(serviceID)}
	case waited && updatestate.AwaitsAnswers.Get(tx, serviceID).Value == want.keeps:
		return nil
	}
	return []*api.Change{updatestate.AwaitsAnswers.Put(serviceID, want.keeps)}
}

func changeRecall(tx store.ReadTx, serviceID string, want *route.Split) []*api.Change {
	have := updatestate.Recalled.Get(tx, serviceID)
	switch {
	case want == nil && have.Version == 0:
		return nil
	case want == nil:
		return []*api.Change{updatestate.Recalled.Delete(serviceID)}
	case have.Value.Percent == want.Percent && slices.Equal(have.Value.Revisions, want.Revisions):
		return nil
	}
	return []*api.Change{updatestate.Recalled.Put(serviceID, *want)}
}

// Release lets the old tasks of services go. Each end of a change must call it.
func Release(tx store.WriteTx, serviceIDs []string) { Outcome{}.Hold(tx, serviceIDs) }

// HoldForRollback keeps all requests from a version that gets none, while a rollback replaces its tasks. A share would not shrink with them.
func HoldForRollback(tx store.WriteTx, serviceIDs []string) {
	rest := Outcome{holds: map[string]hold{}}
	for _, id := range serviceIDs {
		if have := updatestate.Recalled.Get(tx, id); have.Version != 0 && have.Value.Percent == 0 {
			rest.holds[id] = hold{recall: &have.Value}
		}
	}
	rest.Hold(tx, serviceIDs)
}

// HandOver undoes the release of a service's old task in the transaction in which one change supersedes another. That task may be the
// only one that works.
func HandOver(tx store.WriteTx, serviceID string) {
	if !updatestate.Has(tx, updatestate.AwaitsAnswers, serviceID) {
		return
	}
	tx.Add(updatestate.AwaitsAnswers.Put(serviceID, true))
	if updatestate.Has(tx, updatestate.KeepsFallback, serviceID) {
		tx.Add(updatestate.KeepsFallback.Put(serviceID, true))
	}
	if recall := updatestate.Recalled.Get(tx, serviceID); recall.Version != 0 {
		tx.Add(updatestate.Recalled.Put(serviceID, recall.Value))
	}
}

// inheritedRecall returns the recall that a superseded change has left, for as long as tasks of its version serve beside old ones.
func (r *review) inheritedRecall() *route.Split {
	split := updatestate.Recalled.Get(r.tx, r.svc.Id).Value
	doubted := VersionOf(r.tx, r.svc.Id, func(t *store.Task) bool { return slices.Contains(split.Revisions, t.Revision) })
	if doubted.Tasks == 0 || r.old.Tasks == 0 {
		return nil
	}
	split.Revisions = doubted.Revisions
	return &split
}
