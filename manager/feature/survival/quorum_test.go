package survival

import (
	"slices"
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
