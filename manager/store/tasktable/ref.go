package tasktable

import (
	"encoding/hex"
	"net/netip"
	"strings"

	"skein/manager/api"
	"skein/manager/store/allocator"
)

// Ref reads a task where it is stored, without building a Task. It is valid until the table changes.
type Ref struct {
	t  *Table
	id Row
	r  *taskRow
}

// Ref returns a reference to the task of a row, which must not be 0.
func (t *Table) Ref(id Row) Ref { return Ref{t, id, t.row(id)} }

// ID is the task's id; it is made anew by each call.
func (r Ref) ID() string { return r.r.id().String() }

// Num is the task's id in compact form.
func (r Ref) Num() api.ID { return r.r.id() }

// ServiceID is the id of its service, which may be gone.
func (r Ref) ServiceID() string { return r.t.lists.services.id[r.r.service] }

// NodeID is empty until the task is placed.
func (r Ref) NodeID() string { return r.t.lists.nodes.id[r.r.node] }

// Slot is 0 for global services.
func (r Ref) Slot() uint64 { return r.r.slot }

// Generation grows within a slot.
func (r Ref) Generation() uint32 { return r.r.generation }

// HasOlder reports whether its slot still has a task of an earlier generation.
func (r Ref) HasOlder() bool { return r.r.older != 0 }

// Revision is that of its service's spec.
func (r Ref) Revision() uint64 { return uint64(r.r.revision) }

// State is the observed state.
func (r Ref) State() api.TaskState { return api.TaskState(r.r.state) }

// Desired is the state it shall reach.
func (r Ref) Desired() api.TaskState { return api.TaskState(r.r.desired) }

// Version is the Raft index of its last change.
func (r Ref) Version() uint64 { return r.r.version }

// Created, Updated and Started are entry times in nanoseconds; Started is 0 before the first RUNNING report.
func (r Ref) Created() int64 { return r.r.created }

// Updated is the time of its last change.
func (r Ref) Updated() int64 { return r.r.updated }

// Started is the time of its first RUNNING report.
func (r Ref) Started() int64 { return r.r.started }

// Live is as Task's.
func (r Ref) Live() bool { return r.r.live() }

// StartAfter is as Task's.
func (r Ref) StartAfter() int64 { return readSide(r.t.sideOf(r.id)).startAfter }

// Status is the last report on the task, nil if there is none.
func (r Ref) Status() *api.TaskReport {
	d := readSide(r.t.sideOf(r.id))
	if d.flags&sideStatus == 0 {
		return nil
	}
	report := &api.TaskReport{}
	if err := readStatus(report, d, r.r, r.ID(), r.NodeID(), plainText); err != nil {
		panic(err) // it was encoded here
	}
	return report
}

// Complaint is the last report if that has an error or a reason, and otherwise nil. For a task that is well it allocates nothing.
func (r Ref) Complaint() *api.TaskReport {
	d := readSide(r.t.sideOf(r.id))
	compact := d.flags&(sideStatus|sideRaw) == sideStatus
	if compact && d.statusFlags()&(saidErr|saidReason) == 0 {
		return nil
	}
	report := r.Status()
	if report.GetErr() == "" && report.GetReason() == "" {
		return nil
	}
	return report
}

// Grant fills g with the addresses and ports that the task was assigned. It reuses the slices of g.
func (r Ref) Grant(g *allocator.TaskGrant) { r.t.forms.grant(readSide(r.t.sideOf(r.id)), g) }

// Task is the whole task; it may be kept.
func (r Ref) Task() *Task { return r.t.Task(r.id) }

// slabRows bounds how many tasks share memory: whoever keeps one keeps them all.
const slabRows = 16

// slab makes tasks out of rows, with few allocations for many of them.
type slab struct {
	t       *Table
	tasks   []Task
	reports []api.TaskReport
	text    strings.Builder
	hex     [64]byte
}

// Task builds the task of a row; nil for row 0.
func (t *Table) Task(id Row) *Task {
	if id == 0 {
		return nil
	}
	s := slab{t: t}
	s.begin(1, id)
	return s.add(id)
}

// Tasks builds the tasks of many rows with few allocations.
func (t *Table) Tasks(ids []Row) []*Task {
	if len(ids) == 0 {
		return nil
	}
	out := make([]*Task, len(ids))
	var s slab
	for i, id := range ids {
		if i%slabRows == 0 {
			s = slab{t: t}
			s.begin(min(slabRows, len(ids)-i), ids[i])
		}
		out[i] = s.add(id)
	}
	return out
}

// begin makes room for n tasks like the given one.
func (s *slab) begin(n int, like Row) {
	s.tasks = make([]Task, 0, n)
	size := 26
	if s.t.row(like).sideLen > 40 {
		size += 64 // a container id
	}
	s.text.Grow(n * size)
}

func (s *slab) add(id Row) *Task {
	r := s.t.row(id)
	b := s.t.sideOf(id)
	at := s.text.Len()
	var text [32]byte
	s.text.Write(r.id().Append(text[:0]))
	s.tasks = append(s.tasks, Task{
		ID: s.text.String()[at:], ServiceID: s.t.lists.services.id[r.service], Slot: r.slot, Generation: r.generation, Revision: uint64(r.revision),
		NodeID: s.t.lists.nodes.id[r.node], State: api.TaskState(r.state), Desired: api.TaskState(r.desired), Version: r.version,
		Created: r.created, Updated: r.updated, Started: r.started,
	})
	t := &s.tasks[len(s.tasks)-1]
	if len(b) == 0 {
		return t
	}
	d := readSide(b)
	t.StartAfter = d.startAfter
	if len(d.extra) > 0 {
		t.Restarts = readExtra(d.extra).Restarts
	}
	t.Gateway4, t.Gateway6, t.HostPorts = s.t.forms.gatewayAndPorts(d)
	t.Attachments = s.t.forms.attachments(d)
	if d.flags&sideStatus != 0 {
		if cap(s.reports) == len(s.reports) {
			s.reports = make([]api.TaskReport, 0, cap(s.tasks)-len(s.tasks)+1)
		}
		s.reports = s.reports[:len(s.reports)+1]
		t.Status = &s.reports[len(s.reports)-1]
		if err := readStatus(t.Status, d, r, t.ID, t.NodeID, s.string); err != nil {
			panic(err) // it was encoded here
		}
	}
	return t
}

// string makes a text of bytes, or of the hexadecimal digits of others.
func (s *slab) string(hexed, plain []byte) string {
	at := s.text.Len()
	if len(hexed) > 0 {
		hex.Encode(s.hex[:], hexed)
		plain = s.hex[:2*len(hexed)]
	}
	if at+len(plain) > s.text.Cap() {
		return string(plain)
	}
	s.text.Write(plain)
	return s.text.String()[at:]
}

func (x *formTable) gatewayAndPorts(d side) (v4, v6 netip.Addr, ports []*api.PortConfig) {
	if d.flags&sideGateway != 0 {
		v4, v6 = x.list[d.gateway].gateway(d.gatewayOff)
	}
	if d.flags&sidePorts != 0 {
		ports = x.list[d.ports].portList
	}
	return v4, v6, ports
}

// attachments are a task's addresses as the API has them.
func (x *formTable) attachments(d side) []*api.Attachment {
	var out []*api.Attachment
	d.eachAddress(func(n, off uint32) {
		a := x.list[n].address(off)
		out = append(out, attachmentOf(&a))
	})
	return out
}

func attachmentOf(a *allocator.Address) *api.Attachment {
	out := &api.Attachment{NetworkId: a.NetworkID, Addr4: a.V4.String(), Aliases: a.Aliases}
	if a.V6.IsValid() {
		out.Addr6 = a.V6.String()
	}
	return out
}
