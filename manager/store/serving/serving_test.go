package serving

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

type oneNode struct {
	store.ReadTx
	state string
}

func (tx oneNode) Node(string) *store.Node {
	return &store.Node{Status: &api.NodeStatus{State: tx.state}}
}

func TestVariants(t *testing.T) {
	const running = api.TaskRunning
	all := []Variant{LastHeard, NodeNotDown, NodeReady, Staying}

	for _, tt := range []struct {
		name, node     string
		state, desired api.TaskState
		why            reason.Code
		want           []Variant
	}{
		{name: "runs", node: "ready", state: running, desired: running, want: all},
		{name: "starts", node: "ready", state: api.TaskStarting, desired: running},
		{name: "stops", node: "ready", state: running, desired: api.TaskShutdown},
		{name: "leaves", node: "ready", state: running, desired: running, why: reason.Leaving, want: []Variant{LastHeard, NodeNotDown, NodeReady}},
		{name: "node unknown", node: "unknown", state: running, desired: running, want: []Variant{LastHeard, NodeNotDown, Staying}},
		{name: "node down", node: "down", state: running, desired: running, want: []Variant{LastHeard}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			task := &store.Task{State: tt.state, Desired: tt.desired, Status: &api.TaskReport{Reason: reason.Reason{Code: tt.why}.Encode()}}

			for _, v := range all {
				if got := v.Task(oneNode{state: tt.node}, task); got != slices.Contains(tt.want, v) {
					t.Errorf("variant %d says %t", v, got)
				}
			}
		})
	}
}
