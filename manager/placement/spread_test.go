package placement

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

// runOn starts one task of a service on each of the nodes, in slots from 1.
func (w *world) runOn(service string, nodes ...string) {
	w.tasks(service, len(nodes))
	for i, node := range nodes {
		id := api.TaskID(service, uint64(i+1), "", 1)
		w.do(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{id}, NodeIds: []string{node}, Refused: []string{""}}}})
		w.do(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: id, State: uint32(api.TaskRunning), NodeId: node}}})
	}
}

func TestReplacementsKeepTheSpread(t *testing.T) {
	var onePerNode swarm.ServiceSpec
	onePerNode.TaskTemplate.Placement = &swarm.Placement{MaxReplicas: 1}
	for _, tc := range []struct {
		name      string
		spec      swarm.ServiceSpec
		old       string // nodes by slot; a is small and also runs a database
		stopFirst bool
		planned   map[uint64]string
		batches   [][]uint64
		want      string // nodes of the new tasks by slot
	}{
		{name: "beside the database", old: "a b", batches: [][]uint64{{1}}, want: "a"},
		{name: "old tasks go on, as beside a canary", old: "b a", batches: [][]uint64{{1}, {2}}, want: "b,a"},
		{name: "each slot of a batch stays", old: "a a b b", batches: [][]uint64{{1, 2, 3, 4}}, want: "a,a,b,b"},
		{name: "a bad spread improves", old: "b b", batches: [][]uint64{{1}, {2}}, want: "a,b"},
		{name: "an outdated plan", old: "a b", planned: map[uint64]string{1: "b"}, batches: [][]uint64{{1}}, want: "a"},
		{name: "a plan that is as good", old: "b", planned: map[uint64]string{1: "a"}, batches: [][]uint64{{1}}, want: "a"},
		{name: "start-first obeys the limit", spec: onePerNode, old: "a b", batches: [][]uint64{{1, 2}}, want: ","},
		{name: "a place goes to its own slot", spec: onePerNode, old: "a b", stopFirst: true, batches: [][]uint64{{3}, {2}}, want: "b,"},
		{name: "stop-first waits for its room", spec: memory(600), old: "a b", stopFirst: true, batches: [][]uint64{{1, 2}}, want: ",b"},
		{name: "but not if another node is as good", spec: memory(600), old: "a", stopFirst: true, batches: [][]uint64{{1}}, want: "b"},
		{name: "start-first has no such choice", spec: memory(600), old: "a b", batches: [][]uint64{{1}}, want: "b"},
	} {
		for _, leaderChanges := range []bool{false, true} {
			w := newWorld(t)
			w.node("a", 1000, "active")
			w.node("b", 4000, "active")
			w.service("db", swarm.ServiceSpec{})
			w.runOn("db", "a")
			w.service("web", tc.spec)
			w.runOn("web", strings.Fields(tc.old)...)
			w.do(Planned.Put("web", tc.planned))
			for _, slots := range tc.batches {
				w.createSuccessors("web", slots, tc.stopFirst)
				if leaderChanges {
					w.newTerm()
				}
				w.settle()
			}
			if got := w.successorNodes("web"); got != tc.want {
				t.Errorf("%s (leader changes: %v): %q, want %q", tc.name, leaderChanges, got, tc.want)
			}
		}
	}
}

func (w *world) createSuccessors(service string, slots []uint64, stopFirst bool) {
	create := &api.TaskCreate{ServiceId: service, Revision: 1}
	for _, slot := range slots {
		item := &api.TaskCreate_Item{Slot: slot, Generation: 2, Desired: uint32(api.TaskRunning), Restarts: &api.Restarts{Updated: true}}
		if stopFirst {
			item.Desired = uint32(api.TaskReady)
			item.Restarts.Moved = w.now.UnixNano()
		}
		create.Items = append(create.Items, item)
	}
	w.do(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
}

func (w *world) successorNodes(service string) string {
	var nodes []string
	w.st.View(func(tx store.ReadTx) {
		for _, t := range tx.TasksByService(service) {
			if t.Generation == 2 {
				nodes = append(nodes, t.NodeID)
			}
		}
	})
	return strings.Join(nodes, ",")
}
