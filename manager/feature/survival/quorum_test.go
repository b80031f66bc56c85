package survival

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

// test/inproc/sim/data compares whole forecasts with the loss of each machine.
func TestWhichManagersTheQuorumNeeds(t *testing.T) {
	for _, test := range []struct {
		name           string
		up, down, want []string
	}{
		{name: "one", up: []string{"a"}, want: []string{"a"}},
		{name: "two", up: []string{"a", "b"}, want: []string{"a", "b"}},
		{name: "three", up: []string{"a", "b", "c"}},
		{name: "three, one down", up: []string{"a", "b"}, down: []string{"c"}, want: []string{"a", "b"}},
		{name: "five, one down", up: []string{"a", "b", "c", "d"}, down: []string{"e"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			ready := &api.NodeStatus{State: "ready"}
			nodes := []*store.Node{{Id: "worker", Role: api.RoleWorker, Status: ready}}
			for _, id := range test.up {
				nodes = append(nodes, &store.Node{Id: id, Role: api.RoleManager, Status: ready})
			}
			for _, id := range test.down {
				nodes = append(nodes, &store.Node{Id: id, Role: api.RoleManager, Status: downStatus(id)})
			}

			if got := quorumNodes(nodes); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestAdviceForTheQuorum(t *testing.T) {
	ready := &api.NodeStatus{State: "ready"}
	manager := &store.Node{Role: api.RoleManager, Status: ready}
	worker := &store.Node{Role: api.RoleWorker, Status: ready}
	down := &store.Node{Id: "c", Role: api.RoleManager, Status: downStatus("c")}

	for _, test := range []struct {
		name  string
		nodes []*store.Node
		want  string
	}{
		{"two machines", []*store.Node{manager, worker}, "machine add"},
		{"too few managers", []*store.Node{manager, manager, worker}, "node promote"},
		{"a manager is down", []*store.Node{manager, manager, down, worker}, "start c again"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := quorumAdvice(test.nodes); !strings.Contains(got, test.want) {
				t.Errorf("got %q, want %q in it", got, test.want)
			}
		})
	}
}
