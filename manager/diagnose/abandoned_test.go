package diagnose

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func TestCrashBesideAnOlderTask(t *testing.T) {
	scalingUp := swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(4))}}
	global := swarm.ServiceMode{Global: &swarm.GlobalService{}}
	tests := []struct {
		name      string
		mode      swarm.ServiceMode
		update    swarm.UpdateState
		older     swarm.TaskState
		wantCrash bool
	}{
		{name: "rolled back, then scaled up", mode: scalingUp, older: swarm.TaskStateRunning},
		{name: "a global service was rolled back", mode: global, update: swarm.UpdateStateRollbackCompleted, older: swarm.TaskStateRunning},
		{name: "the update is paused", mode: global, update: swarm.UpdateStatePaused, older: swarm.TaskStateRunning, wantCrash: true},
		{name: "the older task has ended", mode: scalingUp, older: swarm.TaskStateShutdown, wantCrash: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.Mode = tt.mode
			w.web.UpdateStatus = &swarm.UpdateStatus{State: tt.update}
			w.tasks[0].Status.State = tt.older
			w.crash(time.Minute)
			w.tasks[1].Status.ContainerStatus = &swarm.ContainerStatus{ExitCode: 1}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if err != nil {
				t.Fatal(err)
			}

			namesCrash := slices.ContainsFunc(answer.Findings, func(f Finding) bool { return f.Check == "crash" })
			if namesCrash != tt.wantCrash {
				t.Errorf("names a crash: %v, want %v:\n%s", namesCrash, tt.wantCrash, summary(answer.Findings))
			}
		})
	}
}
