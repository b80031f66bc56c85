package tasktable

import (
	"fmt"
	"math"
	"net/netip"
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

// WriteRecords writes one chunk per task, in order of their ids: the format below api.LevelPacked.
func (s Snapshot) WriteRecords(put func(*api.SnapshotChunk)) {
	for _, id := range s.t.sorted() {
		put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Task{Task: recordOf(s.t.Task(id))}})
	}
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

// Record loads one task that WriteRecords wrote.
func (l *Loader) Record(r *api.TaskRecord) error {
	id, ok := api.ParseID(r.Id)
	if !ok || r.Revision > math.MaxUint32 || r.State > math.MaxUint16 {
		return damaged("task %q: id, revision %d or state %d is out of bounds", r.Id, r.Revision, r.State)
	}
	g, err := grantOf(r)
	if err != nil {
		return damaged("task %s: %v", r.Id, err)
	}
	row := taskRow{
		idTop: id.Top, idHi: id.Hi, idLo: id.Lo, slot: r.Slot, generation: r.Generation, revision: uint32(r.Revision), state: uint16(r.State),
		desired: r.Desired, version: r.Version, created: r.Created, updated: r.Updated, started: r.Started,
	}
	l.t.scratch = l.t.forms.appendFixed(l.t.scratch[:0], r.StartAfter, extraOf(r), &g)
	return l.loadRow(&row, r.ServiceId, r.NodeId, r.Status, nil)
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

func recordOf(t *Task) *api.TaskRecord {
	return &api.TaskRecord{
		Id: t.ID, ServiceId: t.ServiceID, Slot: t.Slot, Generation: t.Generation, Revision: t.Revision, NodeId: t.NodeID,
		State: uint32(t.State), Desired: uint32(t.Desired), Version: t.Version, Created: t.Created, Updated: t.Updated,
		StartAfter: t.StartAfter, Started: t.Started, Restarts: t.Restarts, Status: t.Status, Attachments: t.Attachments, HostPorts: t.HostPorts,
		Gateway4: addrText(t.Gateway4), Gateway6: addrText(t.Gateway6),
	}
}

// grantOf is what a record says that its task holds.
func grantOf(r *api.TaskRecord) (g allocator.TaskGrant, err error) {
	for _, a := range r.Attachments {
		c := allocator.Address{NetworkID: a.NetworkId, Aliases: a.Aliases}
		if c.V4, err = netip.ParsePrefix(a.Addr4); err != nil || !c.V4.Addr().Is4() {
			return g, fmt.Errorf("address %q on network %s is not one of IPv4", a.Addr4, a.NetworkId)
		}
		if a.Addr6 != "" {
			if c.V6, err = netip.ParsePrefix(a.Addr6); err != nil || c.V6.Addr().Is4() {
				return g, fmt.Errorf("address %q on network %s is not one of IPv6", a.Addr6, a.NetworkId)
			}
		}
		g.Addresses = append(g.Addresses, c)
	}
	if g.Gateway4, err = parseAddr(r.Gateway4); err == nil {
		g.Gateway6, err = parseAddr(r.Gateway6)
	}
	if err == nil && (g.Gateway4.Is6() || g.Gateway6.Is4()) {
		err = fmt.Errorf("addresses %s and %s of the gateway are in each other's place", g.Gateway4, g.Gateway6)
	}
	g.HostPorts = r.HostPorts
	return g, err
}

func addrText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

func parseAddr(s string) (netip.Addr, error) {
	if s == "" {
		return netip.Addr{}, nil
	}
	return netip.ParseAddr(s)
}
