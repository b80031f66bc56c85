package orchestrator

import (
	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
)

// maxItems bounds the tasks of one transaction.
const maxItems = 500

// writer gathers what a pass decides into bounded transactions. What belongs together is added before cut is called.
type writer struct {
	expect   *api.Expect       // of the service as it was seen
	create   []*api.TaskCreate // one for each revision
	created  int               // tasks in create
	later    bool              // their nodes are known, but not whether those have what they need: placement decides
	shutdown []string
	remove   []string
	run      []string
	last     []*api.Change // of the service itself, after everything else: it changes the version
	instead  fallback      // for last
	changes  loop.Changes
}

// fallback returns what to write in place of changes that the store has refused.
type fallback func(refused error) []*api.Change

func (w *writer) createTask(revision uint64, item *api.TaskCreate_Item) {
	w.created++
	for _, create := range w.create {
		if create.Revision == revision {
			create.Items = append(create.Items, item)
			return
		}
	}
	w.create = append(w.create, &api.TaskCreate{ServiceId: w.expect.Id, Revision: revision, Items: []*api.TaskCreate_Item{item}})
}

// cut begins a new transaction when the current one is large enough.
func (w *writer) cut() {
	if w.created+len(w.shutdown)+len(w.remove)+len(w.run) >= maxItems {
		w.flush()
	}
}

func (w *writer) flush() {
	var cs []*api.Change
	desire := func(ids []string, state api.TaskState) {
		if len(ids) > 0 {
			cs = append(cs, &api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: ids, Desired: uint32(state)}}})
		}
	}
	desire(w.shutdown, api.TaskShutdown)
	desire(w.remove, api.TaskRemove)
	desire(w.run, api.TaskRunning)
	for _, create := range w.create {
		create.Defer = w.later
		cs = append(cs, &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
	}
	w.created = 0
	w.shutdown, w.remove, w.run, w.create, w.later = nil, nil, nil, nil, false
	w.add(cs)
}

func (w *writer) add(cs []*api.Change) {
	if len(cs) == 0 {
		return
	}
	w.changes = append(w.changes, loop.Change{Txn: w.txn(cs), Key: store.Key{Kind: store.KindService, ID: w.expect.Id}})
}

func (w *writer) txn(cs []*api.Change) *api.Txn {
	cs = append([]*api.Change{{Kind: &api.Change_Expect{Expect: w.expect}}}, cs...)
	return &api.Txn{Changes: cs}
}

func (w *writer) finish() loop.Changes {
	w.flush()
	w.add(w.last)
	if instead := w.instead; instead != nil {
		w.changes[len(w.changes)-1].Else = func(refused error) *api.Txn { return w.txn(instead(refused)) }
	}
	w.last, w.instead = nil, nil
	return w.changes
}
