package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
)

func TestEachTaskStateHasItsName(t *testing.T) {
	for state := api.TaskPending; state <= api.TaskOrphaned; state++ {
		if name := state.String(); name != "unknown" && taskStates[swarm.TaskState(name)] != state {
			t.Errorf("%s is read as %s", name, taskStates[swarm.TaskState(name)])
		}
	}
}

func TestHowTheNodeOfATaskCounts(t *testing.T) {
	silent := health.Condition{ObjectID: "id-a", HeldUntil: time.Now().Add(time.Hour)}
	silent.Code = health.NodeDown
	tooOld := health.Condition{ObjectID: "id-a"}
	tooOld.Code = health.NodeTooOld

	tests := []struct {
		name       string
		node       swarm.NodeState
		condition  health.Condition
		task       swarm.TaskState
		isReplaced bool
		want       string
	}{
		{name: "not heard yet", node: "unknown", task: "running"},
		{name: "down", node: "down", task: "running", want: "node-down"},
		{name: "down while the task starts", node: "down", task: "preparing", want: "node-down"},
		{name: "silent", node: "unknown", condition: silent, task: "running", want: "node-down"},
		{name: "too old", node: "unknown", condition: tooOld, task: "running"},
		{name: "an update waits for a silent one", node: "unknown", condition: silent, task: "running", isReplaced: true, want: "node-down"},
		{name: "an update waits for an old one", node: "unknown", condition: tooOld, task: "running", isReplaced: true, want: "node-too-old"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			w.nodes[0].Status.State = tt.node
			w.paths["/skein/conditions"] = []health.Condition{tt.condition}
			w.tasks[0].Status.State = tt.task
			if tt.isReplaced {
				w.task("ready", "", time.Minute)
				w.tasks[0].DesiredState = "shutdown"
				w.tasks[1].DesiredState = "ready"
				w.tasks[1].NodeID = "id-b"
			}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if err != nil {
				t.Fatal(err)
			}

			var checks []string
			for _, f := range answer.Findings {
				checks = append(checks, f.Check)
			}
			if got := strings.Join(checks, " "); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
