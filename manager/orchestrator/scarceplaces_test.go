package orchestrator

import (
	"slices"
	"testing"

	"skein/manager/store"
)

// Parallelism counts the slots that have a node. With a host port each node has one place, so the slot of a dead node finds no other.
func TestParallelismWithScarcePlaces(t *testing.T) {
	const (
		twoNodes  = "node a; node b; service web replicas=2 hostport=80; agents; lineage; "
		fourNodes = "node a; node b; node c; node d; service web replicas=4 hostport=80; agents; lineage; "
	)

	tests := []struct {
		name        string
		commands    string
		parallelism int
	}{
		{"all nodes stay", twoNodes + "service web image=v2", 1},
		{"a node dies during its slot's handover", twoNodes + "service web image=v2; node a down", 1},
		{"a node dies before the update", twoNodes + "node a down; service web image=v2", 1},
		{"the other slots still take turns", fourNodes + "service web image=v2; node a down", 1},
		{"they do so in pairs", fourNodes + "service web image=v2 u.parallelism=2; node a down", 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, test.commands)

			// Fewer would mean that a slot without a node has used up a turn.
			if down := sc.slotsDownOnLiveNodes(); down != test.parallelism {
				t.Fatalf("%d slots that have a node are down, want %d\n%s", down, test.parallelism, sc.out.String())
			}

			const rounds = 60
			for range rounds {
				sc.play("agents", "advance 500ms")
				if down := sc.slotsDownOnLiveNodes(); down > test.parallelism {
					t.Fatalf("%d slots that have a node are down, want at most %d\n%s", down, test.parallelism, sc.out.String())
				}
			}
		})
	}
}

// slotsDownOnLiveNodes counts the slots that have a task on a node that is up, and none that serves there.
func (sc *script) slotsDownOnLiveNodes() (down int) {
	tasksBySlot := map[uint64][]*store.Task{}
	for _, task := range sc.tasks() {
		if task.Live() && sc.nodes[task.NodeID].GetStatus().GetState() == "ready" {
			tasksBySlot[task.Slot] = append(tasksBySlot[task.Slot], task)
		}
	}

	for _, tasks := range tasksBySlot {
		if !slices.ContainsFunc(tasks, running) {
			down++
		}
	}
	return down
}

// Serving comes first, and the spread only decides among equally healthy replicas.
func TestScaleDownKeepsServingReplicas(t *testing.T) {
	// The odd slots are on node a, and the even ones on b.
	const cluster = "node a; node b; service web replicas=4; agents; "

	tests := []struct {
		name     string
		commands string
		want     []string // the nodes of the replicas that still serve
	}{
		{"all are healthy", "service web replicas=2", []string{"a", "b"}},
		{"one has crashed", "status web.2 failed; service web replicas=2", []string{"a", "b"}},
		{"all of one node have crashed", "status web.2 failed; status web.4 failed; service web replicas=2", []string{"a", "a"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, cluster+test.commands)

			var nodes []string
			for _, task := range sc.tasks() {
				if running(task) {
					nodes = append(nodes, task.NodeID)
				}
			}
			slices.Sort(nodes)

			if !slices.Equal(nodes, test.want) {
				t.Errorf("replicas serve on %v, want on %v\n%s", nodes, test.want, sc.out.String())
			}
		})
	}
}
