package prune

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

func TestEndedTasks(t *testing.T) {
	task := func(slot, id string, status container.ContainerState, ended int64) record.Container {
		labels := map[string]string{"com.docker.swarm.task.name": slot + "." + id}
		return record.Container{Task: id, Config: &container.Config{Labels: labels}, State: record.State{Status: status, FinishedAt: time.Unix(ended, 0)}}
	}
	const exited = container.StateExited

	tests := []struct {
		name string
		all  []record.Container
		want string
	}{
		{"the oldest first", []record.Container{task("web.1", "b", exited, 2), task("web.1", "c", exited, 3), task("web.1", "a", exited, 1)}, "[a][b]"},
		{"each slot keeps one", []record.Container{task("web.1", "a", exited, 1), task("web.2", "b", exited, 2), task("db.1", "c", exited, 3)}, ""},
		{"only ended ones count", []record.Container{task("web.1", "a", exited, 1), task("web.1", "b", container.StateRunning, 0), task("web.1", "c", container.StateCreated, 0)}, ""},
		{"standalone containers", []record.Container{task("", "", exited, 1), task("", "", exited, 2)}, ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got strings.Builder
			for _, r := range EndedTasks(test.all) {
				got.WriteString("[" + r.Task + "]")
			}
			if got.String() != test.want {
				t.Errorf("got %q, want %q", &got, test.want)
			}
		})
	}
}
