package task_test

import (
	"errors"
	"testing"
	"time"

	"skein/agent/task"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/runtime/reason"
)

func TestANewDaemonFinishesAStop(t *testing.T) {
	const grace = time.Minute
	running := assign("t1", api.TaskRunning, meshed)
	dismissed := assign("t1", api.TaskShutdown, meshed, drained)

	for _, tt := range []struct {
		name       string
		readyErr   error
		sickens    bool
		assignment *api.Assignment // from the moment of the stop
		signalAt   time.Duration
		wantState  api.TaskState
		wantCode   reason.Code
		wantCause  reason.Cause
	}{
		{name: "the managers want it", assignment: dismissed, signalAt: 16*time.Second + 150*time.Millisecond,
			wantState: api.TaskShutdown, wantCause: reason.ByOperator},
		{name: "it is unhealthy", sickens: true, assignment: running, signalAt: 6 * time.Second,
			wantState: api.TaskFailed, wantCode: reason.Unhealthy, wantCause: reason.ByApp},
		{name: "it did not become ready", readyErr: errors.New("unhealthy"), assignment: running,
			wantState: api.TaskFailed, wantCode: reason.Other, wantCause: reason.ByApp},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				script := tasktest.Script{ReadyErr: tt.readyErr, ClientsTime: time.Hour, ShutdownTime: grace}
				n := newNode(t, func(*api.Assignment) tasktest.Script { return script })
				n.m.Set(task.Set{Assignments: []*api.Assignment{running}})
				time.Sleep(time.Second)

				n.m.Update([]*api.Assignment{tt.assignment}, nil, nil)
				if tt.sickens {
					if err := n.exec.Sicken("t1", "no answer"); err != nil {
						t.Fatal(err)
					}
				}

				// The new daemon finds a container that looks well, and has clients. Only 3 s of its grace period are left.
				deadline := n.began.Add(tt.signalAt + grace)
				time.Sleep(time.Until(deadline) - 3*time.Second)
				n.halt()
				script.ReadyErr = nil
				if err := n.exec.SetCheck("t1", task.CheckChange{}); err != nil {
					t.Fatal(err)
				}
				n.boot()
				defer n.halt()
				n.m.Connected(true)
				n.m.Set(task.Set{Assignments: []*api.Assignment{tt.assignment}, Known: map[string]*api.TaskReport{"t1": n.lastOf("t1")}})
				time.Sleep(time.Hour)

				got := n.lastOf("t1")
				if api.TaskState(got.State) != tt.wantState || reason.Decode(got.Reason).Code != tt.wantCode || got.Cause() != tt.wantCause {
					t.Errorf("the last report is %v", got)
				}
				if late := time.Unix(0, got.Time).Sub(deadline); late != 0 {
					t.Errorf("it ended %v after its grace period", late)
				}
			})
		})
	}
}
