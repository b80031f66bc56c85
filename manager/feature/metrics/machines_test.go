package metrics

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/metric"
	"skein/manager/api/route"
	"skein/manager/api/series"
	"skein/manager/feature"
	"skein/manager/feature/usage"
	"skein/manager/headroom"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/storetest"
)

func TestMergeKeepsTheLowOfAvailableMemory(t *testing.T) {
	for _, tc := range []struct {
		name                 string
		earlier, later, want int64
	}{
		{name: "it falls", earlier: 9, later: 5, want: 5},
		{name: "it rises", earlier: 5, later: 9, want: 5},
		{name: "the node did not answer before", later: 9, want: 9},
		{name: "the node stopped answering", earlier: 9, want: 9},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a, b := series.Point{AvailableMemoryBytes: tc.earlier}, series.Point{AvailableMemoryBytes: tc.later}
			if got := merge(point{a, time.Minute}, point{b, time.Minute}).AvailableMemoryBytes; got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
}

func putNode(id, state string) []*api.Change {
	record := &api.NodeRecord{Id: id, Role: api.RoleWorker, Availability: "active", Labels: map[string]string{"zone": id}}
	return []*api.Change{
		{Kind: &api.Change_PutNode{PutNode: record}},
		{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: state}}},
	}
}

// addService pins a service to node a, with a task in each of the states. Each reserves 100 bytes and 0.1 CPUs.
func addService(t *testing.T, s *store.Store, name, stack string, states ...api.TaskState) {
	spec := fmt.Sprintf(`{"Name":%q,"Labels":{%q:%q},"Mode":{"Replicated":{}},"TaskTemplate":{"ContainerSpec":{},
		"Placement":{"Constraints":["node.id==a"]},"Resources":{"Reservations":{"MemoryBytes":100,"NanoCPUs":100000000}}}}`, name, api.StackLabel, stack)
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: name, SpecJson: []byte(spec)}}})
	var revision uint64
	s.View(func(tx store.ReadTx) { revision = tx.Service(name).Revision })

	for i, state := range states {
		slot := uint64(i + 1)
		id := api.TaskID(name, slot, "", 1)
		create := &api.TaskCreate{ServiceId: name, Revision: revision, Items: []*api.TaskCreate_Item{{Slot: slot, Generation: 1}}}
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{id}, NodeIds: []string{"a"}}}})
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: id, NodeId: "a", State: uint32(state)}}})
	}
}

// leadMachines has three services on node a, whose running tasks use 7 bytes each. Node b has no memory left.
func leadMachines(t *testing.T) *History {
	s := storetest.NewCluster(t, nil)
	storetest.Commit(t, s, append(putNode("a", "ready"), putNode("b", "ready")...)...)
	addService(t, s, "shop_web", "shop", api.TaskRunning, api.TaskStarting, api.TaskFailed)
	addService(t, s, "shop_db", "shop", api.TaskRunning)
	addService(t, s, "loose", "", api.TaskRunning)

	written := load.Size{CPU: load.Allowance{Reservation: 1e8}, Memory: load.Allowance{Reservation: 100}}
	grown := load.Size{CPU: written.CPU, Memory: load.Allowance{Reservation: 1000}}
	storetest.Commit(t, s, adjusted.Resizes.Put("shop_db", adjusted.Resize{From: written, To: grown}))

	h := NewHistory(feature.Env{Store: s}, func(string) route.Traffic { return route.Traffic{} })
	h.survey = func(_ context.Context, tasksByNode map[string][]string) map[string]usage.Report {
		uses := map[string]usage.Use{}
		for _, id := range tasksByNode["a"] {
			uses[id] = usage.Use{MemoryBytes: 7}
		}
		return map[string]usage.Report{
			"a": {Tasks: uses, Room: headroom.Reading{AvailableMemory: 500, TotalMemory: 2000}},
			"b": {Room: headroom.Reading{TotalMemory: 2000}},
		}
	}
	go func() { _ = h.lead(t.Context()) }()
	return h
}

func rowsOf(t *testing.T, h *History, kind string) map[string]series.Series {
	list, err := h.list(t.Context(), feature.Request{Query: url.Values{"kind": {kind}}})
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]series.Series{}
	for _, s := range list {
		rows[s.ID] = s
	}
	return rows
}

func TestRowsOfNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := leadMachines(t)
		rows := rowsOf(t, h, series.Node)

		// The starting task holds room, the failed one does not, and the database has its adjusted size.
		a := rows["a"]
		if p := a.Newest(); p.ReservedMemoryBytes != 1300 || p.ReservedCPUs != 0.4 || p.AvailableMemoryBytes != 500 {
			t.Errorf("node a: %+v", p)
		}
		if len(a.Stops) != 3 || a.Labels["zone"] != "a" {
			t.Errorf("node a: %+v", a)
		}
		if b := rows["b"]; !b.Newest().HasReservations() || len(b.Stops) != 0 {
			t.Errorf("the full node: %+v", b)
		}

		set := metric.NewSet()
		if err := h.CollectNodes(set); err != nil {
			t.Fatal(err)
		}
		families, _ := set.Gather()
		sums := map[string]float64{}
		for _, family := range families {
			for _, m := range family.Metric {
				sums[family.GetName()] += m.Gauge.GetValue()
			}
		}
		want := map[string]float64{
			"skein_node_running_tasks": 3, "skein_node_reserved_cpus": 0.4, "skein_node_reserved_memory_bytes": 1300,
			"skein_node_services_at_risk": 3, "skein_node_label_info": 2,
		}
		if !maps.Equal(sums, want) {
			t.Errorf("the metrics are %v, want %v", sums, want)
		}
	})
}

func TestRowsOfStacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := rowsOf(t, leadMachines(t), series.Stack)

		// Access goes by Stack.
		shop, loose := rows["shop"], rows["loose"]
		if len(rows) != 2 || shop.Stack != "shop" || loose.Stack != "" || loose.Kind != series.Stack {
			t.Errorf("got %+v", rows)
		}
		if p := shop.Newest(); p.Tasks != 2 || p.MemoryBytes != 14 || p.ReservedMemoryBytes != 1200 {
			t.Errorf("shop: %+v", p)
		}
	})
}

func TestStopsFollowTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := leadMachines(t)
		before := rowsOf(t, h, series.Node)["a"].Stops
		if again := rowsOf(t, h, series.Node)["a"].Stops; &again[0] != &before[0] {
			t.Error("they were made again for the same store")
		}

		addService(t, h.store, "new", "", api.TaskRunning)
		if after := rowsOf(t, h, series.Node)["a"].Stops; len(after) != len(before)+1 {
			t.Errorf("with one more service: %+v", after)
		}
	})
}
