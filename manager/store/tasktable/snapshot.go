package tasktable

import (
	"slices"

	"skein/manager/api"
	"skein/manager/store/allocator"
	"skein/runtime/errkind"
)

// Snapshot is the tasks at one moment. It may be written out while the table changes.
type Snapshot struct{ t *Table }

// Snapshot shares the pages with the table, which copies each before it next writes to it. Call it between transactions, and not from
// two goroutines at once.
func (t *Table) Snapshot() Snapshot {
	t.epoch++
	f := &Table{pages: slices.Clone(t.pages), count: t.count, forms: &formTable{list: slices.Clone(t.forms.list)}}
	f.lists.services.id, f.lists.nodes.id = slices.Clone(t.lists.services.id), slices.Clone(t.lists.nodes.id)
	return Snapshot{f}
}

// Loader fills a table from the chunks of a snapshot. A damaged chunk gives an error of kind errdefs.ErrDataLoss.
type Loader struct {
	t       *Table
	loaded  func(Ref) error
	columns columnReader
	grant   allocator.TaskGrant // scratch
}

// NewLoader returns a loader into t. It commits each task and then calls loaded, whose error it passes on.
func NewLoader(t *Table, loaded func(Ref) error) *Loader { return &Loader{t: t, loaded: loaded} }

func damaged(format string, args ...any) error {
	return errkind.DataLoss("raft snapshot is damaged: "+format, args...)
}

// loadRow stores a task; what it waits for and holds is in l.t.scratch.
func (l *Loader) loadRow(row *taskRow, service, node string, status *api.TaskReport, container []byte) error {
	t, id, idNode := l.t, row.id(), node
	if row.slot != 0 {
		idNode = ""
	}
	switch {
	case id != api.TaskIDOf(service, row.slot, idNode, row.generation):
		return damaged("task %s: its id is not that of generation %d of slot %d%s of service %s", id, row.generation, row.slot, idNode, service)
	case row.slot == 0 && node == "":
		return damaged("task %s has no slot and no node", id)
	case t.Find(id) != 0:
		return damaged("task %s is there twice", id)
	}
	n := t.create(*row, service, t.lists.node(node))
	t.scratch = appendStatus(t.scratch, t.row(n), node, status, container)
	t.storeScratch(n)
	t.Commit()
	return l.loaded(t.Ref(n))
}
