package tasktable

import (
	"skein/manager/api"
	"skein/manager/store/allocator"
)

// Stamp is the Raft index and the time of the log entry that makes a change.
type Stamp struct {
	Version uint64
	Time    int64
}

// NewTask describes a task to create. The fields are those of Task.
type NewTask struct {
	ServiceID  string
	Slot       uint64
	NodeID     string // required for slot 0
	Generation uint32
	Revision   uint64
	Desired    api.TaskState
	StartAfter int64
	Restarts   *api.Restarts
}

// Create adds a pending task. Its slot must not have that generation yet.
func (t *Table) Create(n *NewTask, at Stamp) Row {
	idNode := n.NodeID
	if n.Slot != 0 {
		idNode = ""
	}
	id := api.TaskIDOf(n.ServiceID, n.Slot, idNode, n.Generation)
	row := t.create(taskRow{
		idTop: id.Top, idHi: id.Hi, idLo: id.Lo, slot: n.Slot, generation: n.Generation, revision: uint32(n.Revision),
		state: uint16(api.TaskPending), desired: uint32(n.Desired), version: at.Version, created: at.Time, updated: at.Time,
	}, n.ServiceID, t.lists.node(n.NodeID))
	if n.StartAfter != 0 || n.Restarts != nil {
		t.scratch = t.forms.appendFixed(t.scratch[:0], n.StartAfter, extraOf(n.Restarts), nil)
		t.storeScratch(row)
	}
	return row
}

// Assign gives a pending task its node, addresses and ports, and clears its status. A task created with a node must get that node.
func (t *Table) Assign(id Row, node string, g *allocator.TaskGrant, at Stamp) {
	t.stamp(id, at).state = uint16(api.TaskAssigned)
	t.place(id, t.lists.node(node))
	d := readSide(t.sideOf(id))
	t.scratch = t.forms.appendFixed(t.scratch[:0], d.startAfter, d.extra, g)
	t.storeScratch(id)
}

// SetStatus stores a report and takes the task's state from it. container, if not empty, is the report's container id as 32 bytes.
func (t *Table) SetStatus(id Row, r *api.TaskReport, container []byte, at Stamp) {
	row := t.stamp(id, at)
	row.state = uint16(r.State)
	if api.TaskState(r.State) == api.TaskRunning && row.started == 0 {
		row.started = at.Time
	}
	d := readSide(t.sideOf(id))
	t.scratch = append(append(t.scratch[:0], d.flags&^(sideStatus|sideRaw)), d.fixed...)
	t.scratch = appendStatus(t.scratch, row, t.lists.nodes.id[row.node], r, container)
	t.storeScratch(id)
}

// SetDesired sets the state that a task should reach.
func (t *Table) SetDesired(id Row, desired api.TaskState, at Stamp) {
	t.stamp(id, at).desired = uint32(desired)
}

// Touch changes only the version and update time of a task.
func (t *Table) Touch(id Row, at Stamp) { t.stamp(id, at) }

// stamp returns a row to change, with its new version and time.
func (t *Table) stamp(id Row, at Stamp) *taskRow {
	r := t.mut(id)
	r.version, r.updated = at.Version, at.Time
	t.lists.services.val[r.service].newest = at.Version
	return r
}

// storeScratch makes the scratch buffer a row's side. Flags with nothing behind them are not stored.
func (t *Table) storeScratch(id Row) {
	if len(t.scratch) == 1 {
		t.scratch = t.scratch[:0]
	}
	t.setSide(id, t.scratch)
}
