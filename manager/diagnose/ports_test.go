package diagnose

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/runtime/reason"
)

func TestWhyATaskMissesItsPublishedPort(t *testing.T) {
	for _, tt := range []struct {
		name         string
		state        swarm.TaskState
		message, err string
		why          reason.Code
		want         string
	}{
		{name: "it waits", state: swarm.TaskStateStarting, message: "waiting for port 8000", want: "starting: waiting for port 8000"},
		{name: "it has failed", state: swarm.TaskStateFailed, message: "failed", err: "port 8080:8000 is published", why: reason.NotListening,
			want: "a new task does not listen on its published or exposed port"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			w.tasks = nil
			w.task(tt.state, tt.err, time.Minute)
			w.tasks[0].Status.Message = tt.message
			w.tasks[0].Reason = reason.Reason{Code: tt.why}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if got := fmt.Sprint(answer.Findings); err != nil || !strings.Contains(got, tt.want) {
				t.Errorf("got %s, %v; want %q in it", got, err, tt.want)
			}
		})
	}
}

func TestBundleLeavesOutWhatATaskWaitsFor(t *testing.T) {
	var task api.Task
	task.Status = swarm.TaskStatus{State: swarm.TaskStateStarting, Message: "health check fails (exit code 1), waiting up to 5m: hush"}

	redact := redactor(nil, []api.Task{task})
	if got := redact("web.1: starting: " + task.Status.Message); strings.Contains(got, "hush") {
		t.Errorf("the bundle has %q", got)
	}
}
