package tasktable_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store/allocator"
	"skein/manager/store/tasktable"
	"skein/test/lib/tier"
)

var (
	services = []string{"web", "db", "cache"}
	nodes    = []string{"n3", "n1", "n2"}
)

// world applies the same random changes to a table and to a plain list of tasks.
type world struct {
	*testing.T
	*rand.Rand
	table *tasktable.Table
	model []tasktable.Task
	now   tasktable.Stamp
}

func pick[T any](w *world, of ...T) T { return of[w.IntN(len(of))] }

// slotNode is the node that names a task's slot: only global services have one.
func slotNode(t *tasktable.Task) string {
	if t.Slot != 0 {
		return ""
	}
	return t.NodeID
}

func (w *world) create() {
	t := tasktable.Task{
		ServiceID: pick(w, services...), Slot: pick(w, 0, 1<<40, w.Uint64N(5), w.Uint64N(200)), Generation: w.Uint32N(12), Revision: w.Uint64N(3),
		State: api.TaskPending, Desired: api.TaskRunning, Version: w.now.Version, Created: w.now.Time, Updated: w.now.Time,
		StartAfter: pick(w, 0, w.now.Time+5), Restarts: pick(w, nil, &api.Restarts{}),
	}
	if t.Slot == 0 {
		t.NodeID = pick(w, nodes...)
	}
	t.ID = api.TaskID(t.ServiceID, t.Slot, t.NodeID, t.Generation)
	if slices.ContainsFunc(w.model, func(o tasktable.Task) bool { return o.ID == t.ID }) {
		return
	}
	w.model = append(w.model, t)
	w.table.Create(&tasktable.NewTask{
		ServiceID: t.ServiceID, Slot: t.Slot, NodeID: t.NodeID, Generation: t.Generation, Revision: t.Revision, Desired: t.Desired,
		StartAfter: t.StartAfter, Restarts: t.Restarts,
	}, w.now)
}

func (w *world) assign(t *tasktable.Task, row tasktable.Row) {
	t.State, t.Status, t.NodeID = api.TaskAssigned, nil, cmp.Or(t.NodeID, pick(w, nodes...))
	t.Gateway4 = pick(w, netip.Addr{}, netip.AddrFrom4([4]byte{172, 18, byte(w.Int()), byte(w.Int())}))
	t.HostPorts = pick(w, nil, []*api.PortConfig{{Target: 80, Published: w.Uint32N(9)}})
	g := allocator.TaskGrant{Gateway4: t.Gateway4, HostPorts: t.HostPorts}
	for n := range w.IntN(3) {
		a := &api.Attachment{
			NetworkId: fmt.Sprint("net", n), Addr4: fmt.Sprintf("10.0.%d.%d/24", n, w.IntN(256)),
			Addr6: pick(w, "", fmt.Sprintf("fd00::%x/64", 1+w.IntN(999))), Aliases: pick(w, nil, []string{"a"}, []string{"a", "b"}),
		}
		v6, _ := netip.ParsePrefix(a.Addr6) // invalid if there is none
		t.Attachments = append(t.Attachments, a)
		g.Addresses = append(g.Addresses, allocator.Address{NetworkID: a.NetworkId, V4: netip.MustParsePrefix(a.Addr4), V6: v6, Aliases: a.Aliases})
	}
	w.table.Assign(row, t.NodeID, &g, w.now)
}

func (w *world) report(t *tasktable.Task, row tasktable.Row) {
	if t.State != api.TaskPending {
		t.State = pick(w, api.TaskRunning, api.TaskOrphaned)
	}
	if t.State == api.TaskRunning && t.Started == 0 {
		t.Started = w.now.Time
	}
	t.Status = &api.TaskReport{
		TaskId: t.ID, NodeId: pick(w, "", t.NodeID), State: uint32(t.State), Time: w.Int64N(1000), Message: pick(w, "", "started", "other"),
		Err: strings.Repeat("e", w.IntN(40)), Reason: pick(w, "", "why"), ContainerId: pick(w, "", "short", fmt.Sprintf("%064x", w.Uint64())),
		Pid: w.Int32N(3), ExitCode: w.Int32N(3) - 1, Ports: pick(w, nil, t.HostPorts), Ran: w.Int64N(3) * 5e9,
	}
	w.table.SetStatus(row, t.Status, nil, w.now)
}

// change makes one change. Growing fills several pages; shrinking frees their rows.
func (w *world) change(grow bool) {
	op := w.IntN(10)
	if len(w.model) == 0 || op < 4 && grow {
		w.create()
		return
	}
	i := w.IntN(len(w.model))
	t := &w.model[i]
	row := w.table.Lookup(t.ID)
	t.Version, t.Updated = w.now.Version, w.now.Time
	switch {
	case op < 5:
		w.table.Remove(row)
		w.model = slices.Delete(w.model, i, i+1)
	case op == 5:
		t.Desired = api.TaskRemove
		w.table.SetDesired(row, t.Desired, w.now)
	case op < 9 && t.State == api.TaskPending:
		w.assign(t, row)
	default:
		w.report(t, row)
	}
}

func equalMessage[M proto.Message](a, b M) bool { return proto.Equal(a, b) }

func equalTask(a, b tasktable.Task) bool {
	messages := proto.Equal(a.Status, b.Status) && proto.Equal(a.Restarts, b.Restarts) &&
		slices.EqualFunc(a.Attachments, b.Attachments, equalMessage) && slices.EqualFunc(a.HostPorts, b.HostPorts, equalMessage)
	a.Status, a.Restarts, a.Attachments, a.HostPorts = b.Status, b.Restarts, b.Attachments, b.HostPorts
	return messages && reflect.DeepEqual(a, b)
}

// check compares what each index of a table finds with a model.
func (w *world) check(name string, table *tasktable.Table, model []tasktable.Task) {
	model = slices.Clone(model)
	expect := func(query string, rows []tasktable.Row, match func(tasktable.Task) bool) {
		want := slices.DeleteFunc(slices.Clone(model), func(t tasktable.Task) bool { return !match(t) })
		if len(rows) != len(want) {
			w.Fatalf("entry %d, %s, %s: %d tasks, want %d", w.now.Version, name, query, len(rows), len(want))
		}
		for i, got := range table.Tasks(rows) {
			if !equalTask(*got, want[i]) {
				w.Fatalf("entry %d, %s, %s:\n got %+v\nwant %+v", w.now.Version, name, query, *got, want[i])
			}
		}
	}
	service, node, prefix, slot := pick(w, services...), pick(w, nodes...), fmt.Sprint(w.IntN(10)), 1+w.Uint64N(4)
	slices.SortFunc(model, func(a, b tasktable.Task) int { return cmp.Compare(a.ID, b.ID) })
	expect("all", table.ByID("0", "z", math.MaxInt), func(tasktable.Task) bool { return true })
	expect("prefix", table.ByID(prefix, prefix, math.MaxInt), func(t tasktable.Task) bool { return strings.HasPrefix(t.ID, prefix) })
	expect("node", table.OfNode(node), func(t tasktable.Task) bool { return t.NodeID == node })
	slices.SortFunc(model, func(a, b tasktable.Task) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(slotNode(&a), slotNode(&b)), cmp.Compare(a.Generation, b.Generation))
	})
	expect("service", table.OfService(service), func(t tasktable.Task) bool { return t.ServiceID == service })
	expect("slot", table.OfSlot(service, slot, ""), func(t tasktable.Task) bool { return t.ServiceID == service && t.Slot == slot })

	type counts struct{ tasks, visited, revision, addresses int }
	got, want := counts{tasks: table.Len(), revision: table.CountRevision(service, 1)}, counts{tasks: len(model), visited: len(model)}
	addresses, _ := table.AddressCounter("net0")
	table.Each(func(r tasktable.Ref) bool {
		got.visited++
		got.addresses += addresses(r)
		return true
	})
	for _, t := range model {
		if row := table.At(t.ServiceID, t.Slot, t.NodeID, t.Generation); row == 0 || row != table.Lookup(t.ID) {
			w.Fatalf("entry %d, %s: task %s is in row %d by slot, %d by id", w.now.Version, name, t.ID, row, table.Lookup(t.ID))
		}
		if t.ServiceID == service && t.Revision == 1 {
			want.revision++
		}
		want.addresses += min(1, len(t.Attachments))
	}
	if got != want {
		w.Fatalf("entry %d, %s: counted %+v, want %+v", w.now.Version, name, got, want)
	}
}

func chunks(write func(func(*api.SnapshotChunk))) (out []*api.SnapshotChunk) {
	write(func(c *api.SnapshotChunk) { out = append(out, c) })
	return out
}

// checkSnapshot loads a snapshot. The copy has another history than the original, and must write the same.
func (w *world) checkSnapshot(s tasktable.Snapshot, model []tasktable.Task) {
	table := tasktable.New()
	l := tasktable.NewLoader(table, func(tasktable.Ref) error { return nil })
	for _, c := range chunks(s.WriteColumns) {
		var err error
		switch k := c.Kind.(type) {
		case *api.SnapshotChunk_TaskNames:
			err = l.Names(k.TaskNames)
		case *api.SnapshotChunk_TaskColumns:
			err = l.Columns(k.TaskColumns)
		}
		if err != nil {
			w.Fatalf("entry %d: %v", w.now.Version, err)
		}
	}

	w.check("snapshot", table, model)
	if !slices.EqualFunc(chunks(table.Snapshot().WriteColumns), chunks(s.WriteColumns), equalMessage) {
		w.Fatalf("entry %d: the loaded table writes another snapshot", w.now.Version)
	}
}

// TestTableMatchesModel commits and rolls back random transactions, and reads each snapshot ten transactions after it was taken.
func TestTableMatchesModel(t *testing.T) {
	for seed := range tier.Sample(t, uint64(3)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := &world{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), table: tasktable.New()}
			snapshot, then := w.table.Snapshot(), w.model
			for entry := range 140 {
				w.now = tasktable.Stamp{Version: uint64(entry + 1), Time: w.now.Time + 1 + w.Int64N(1e9)}
				before := slices.Clone(w.model)
				for range w.IntN(60) {
					w.change(entry%120 < 80)
				}
				if w.IntN(4) == 0 {
					w.table.Rollback()
					w.model = before
				} else {
					w.table.Commit()
				}
				w.check("table", w.table, w.model)
				if entry%10 == 9 {
					w.checkSnapshot(snapshot, then)
					snapshot, then = w.table.Snapshot(), slices.Clone(w.model)
				}
			}
		})
	}
}
