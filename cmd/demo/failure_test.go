package demo

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func TestLastError(t *testing.T) {
	task := func(second int64, err string) swarm.Task {
		return swarm.Task{Status: swarm.TaskStatus{Timestamp: time.Unix(second, 0), Err: err}}
	}

	tests := []struct {
		name  string
		tasks []swarm.Task
		want  string
	}{
		{name: "no task"},
		{name: "the newest error", tasks: []swarm.Task{task(1, "pull"), task(3, "exit"), task(2, "mount")}, want: "exit"},
		{name: "a successor that has not failed yet", tasks: []swarm.Task{task(1, "pull"), task(2, "")}, want: "pull"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := lastError(test.tasks); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
