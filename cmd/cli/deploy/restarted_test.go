package deploy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/volumes"
	"skein/manager/api/project"
)

func TestWhenARestartedServiceIsBack(t *testing.T) {
	const limit = time.Minute
	service := func(mode swarm.ServiceMode, desired uint64) swarm.Service {
		s := swarm.Service{ID: "id", ServiceStatus: &swarm.ServiceStatus{DesiredTasks: desired}}
		s.Spec.Name = "db"
		s.Spec.Mode = mode
		return s
	}
	replicated := swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}}
	db := service(replicated, 1)
	other := db
	other.Spec.Name = "db2"

	says := func(state project.State, ready int) project.ServiceVerdict {
		return project.ServiceVerdict{Verdict: project.Verdict{State: state}, Change: project.ServiceScale, Wanted: 1, Ready: ready}
	}
	back, starting, notReady := says(project.Succeeded, 1), says(project.Running, 0), says(project.Succeeded, 0)
	unhealthy := notReady
	unhealthy.Warnings = []string{"replica db.1 is not ready"}
	givenUp := says(project.Failed, 0)
	givenUp.Cause = &project.Cause{Message: "no restart"}

	ended := func(state swarm.TaskState, second int64) swarm.Task {
		return swarm.Task{ID: fmt.Sprint(second), Status: swarm.TaskStatus{State: state, Err: "exit (3)", Timestamp: time.Unix(second, 0)}}
	}

	tests := []struct {
		name     string
		service  swarm.Service
		verdicts []any
		earlier  []swarm.Task // as the wait begins
		tasks    []swarm.Task
		failing  bool
		timesOut bool
		want     string // in the error; "": there is none
	}{
		{name: "a new task", service: db, verdicts: []any{starting, starting, back}},
		{name: "a global service between two tasks", service: service(swarm.ServiceMode{Global: &swarm.GlobalService{}}, 0),
			verdicts: []any{starting, givenUp}, want: "no restart", failing: true},
		{name: "during a paused update", service: db, verdicts: []any{notReady, notReady, givenUp}, want: "no restart", failing: true},
		{name: "unhealthy", service: db, verdicts: []any{unhealthy}, timesOut: true, want: "db.1 is not ready"},
		{name: "a crash with an exit code", service: db, verdicts: []any{notReady}, timesOut: true, want: "(exit code 7)", failing: true, tasks: []swarm.Task{{
			Status: swarm.TaskStatus{State: swarm.TaskStateFailed, Timestamp: time.Unix(1, 0), ContainerStatus: &swarm.ContainerStatus{ExitCode: 7}},
		}}},
		{name: "a crash loop", service: db, verdicts: []any{notReady}, timesOut: true, want: "exit (3)", failing: true,
			tasks: []swarm.Task{ended(swarm.TaskStateFailed, 2), ended(swarm.TaskStateShutdown, 1)}},
		{name: "a crash loop between two crashes", service: db, verdicts: []any{notReady}, timesOut: true, want: "exit (3)", failing: true,
			tasks: []swarm.Task{ended(swarm.TaskStateFailed, 1), ended(swarm.TaskStateFailed, 2), ended(swarm.TaskStateRunning, 3)}},
		{name: "one crash, then a slow start", service: db, verdicts: []any{notReady}, timesOut: true, want: "exit (3)",
			tasks: []swarm.Task{ended(swarm.TaskStateFailed, 1), ended(swarm.TaskStateStarting, 2)}},
		{name: "crashes on the former data, then a slow start", service: db, verdicts: []any{notReady}, timesOut: true, want: "exit (3)",
			earlier: []swarm.Task{ended(swarm.TaskStateFailed, 1), ended(swarm.TaskStateFailed, 2)},
			tasks:   []swarm.Task{ended(swarm.TaskStateFailed, 1), ended(swarm.TaskStateFailed, 2), ended(swarm.TaskStateStarting, 3)}},
		{name: "a crash before the restart", service: db, verdicts: []any{notReady}, timesOut: true, want: "0 of 1",
			tasks: []swarm.Task{ended(swarm.TaskStateFailed, 1), ended(swarm.TaskStateShutdown, 2)}},
		{name: "stopped, asleep or scaled to 0", service: service(replicated, 0)},
		{name: "a job", service: service(swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}, 1)},
		{name: "removed", service: other},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, printed := script{
					"/services":         {[]swarm.Service{test.service}},
					"/skein/updates/id": test.verdicts,
					"/tasks":            {test.earlier, test.tasks},
				}.run(t)
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				r.cmd.SetContext(ctx)

				err := r.awaitRestarted(nil, "db")

				if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
					t.Errorf("got %v, want %q", err, test.want)
				}
				if _, failing := errors.AsType[volumes.FailingError](err); failing != test.failing {
					t.Errorf("keeps failing: %v, want %v", failing, test.failing)
				}
				if timedOut := ctx.Err() != nil; timedOut != test.timesOut || printed.Len() > 0 {
					t.Errorf("timed out: %v, want %v; printed %q", timedOut, test.timesOut, printed)
				}
			})
		})
	}
}

// Docker's bars watch for signals, so they cannot run in virtual time.
func TestDockersBarsJudgeARestartWithoutAVerdict(t *testing.T) {
	paused := tasklessService{state: swarm.UpdateStatePaused}

	tests := []struct {
		name    string
		verdict any
		bars    tasklessService
		isBack  bool
	}{
		{name: "no right, and they converge", verdict: errdefs.ErrPermissionDenied, isBack: true},
		{name: "no right, and they fail", verdict: errdefs.ErrPermissionDenied, bars: paused},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			db := swarm.Service{ID: "id", Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "db"}}}
			r, _ := script{"/services": {[]swarm.Service{db}}, "/tasks": {[]swarm.Task{}}, "/skein/updates/id": {test.verdict}}.run(t)
			var drawn strings.Builder
			docker := redirectedCli{Cli: cliOfService{service: test.bars}, out: streams.NewOut(&drawn)}

			err := r.awaitRestarted(docker, "db")

			if (err == nil) != test.isBack || drawn.Len() > 0 {
				t.Errorf("got %v after drawing %q", err, &drawn)
			}
		})
	}
}
