package task_test

import (
	"testing"
	"time"

	"skein/agent/task"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/runtime/reason"
)

func monitored(a *api.Assignment) { a.Monitors = []int64{int64(5 * time.Second), int64(time.Minute)} }

func TestEachMonitorTimeIsConfirmedOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNode(t, nil)
		defer n.halt()
		n.m.Set(task.Set{Assignments: []*api.Assignment{assign("t1", api.TaskRunning, monitored), assign("t2", api.TaskRunning)}})
		n.take()
		started := n.lastOf("t1").Time
		time.Sleep(time.Hour)
		n.want(`+5s t1 running "started"`, `+1m0s t1 running "started"`)
		if r := n.lastOf("t1"); r.Ran != int64(time.Minute) || r.Time != started {
			t.Errorf("last report: %v", r)
		}

		n.m.Update([]*api.Assignment{assign("t2", api.TaskRunning, monitored)}, nil, nil)
		n.take()
		if r := n.lastOf("t2"); r.Ran != int64(time.Minute) {
			t.Errorf("a task that got its monitors late: %v", r)
		}
	})
}

func TestDeadProcessIsNotConfirmed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNode(t, func(*api.Assignment) tasktest.Script { return tasktest.Script{DiesUnseen: true} })
		defer n.halt()
		n.m.Set(task.Set{Assignments: []*api.Assignment{assign("t1", api.TaskRunning, monitored)}})
		n.take()
		time.Sleep(time.Hour)
		n.want("")
	})
}

// The daemon is away from the task's start until after the first monitor time. What ends the task does so after three seconds.
func TestRunningTimeAndCauseSurviveARestart(t *testing.T) {
	for _, tc := range []struct {
		name  string
		exit  *task.Exit
		cause reason.Cause
		ran   time.Duration
	}{
		{"runs on", nil, "", 5 * time.Second},
		{"crash", &task.Exit{Code: 3}, reason.ByApp, 3 * time.Second},
		{"reboot", &task.Exit{Code: 255, Cause: reason.ByNode}, reason.ByNode, 0},
		{"docker kill", &task.Exit{Code: 137, Cause: reason.ByOperator}, reason.ByOperator, 3 * time.Second},
		{"docker stop", &task.Exit{Cause: reason.ByOperator}, reason.ByOperator, 3 * time.Second},
	} {
		bubble(t, func(t *testing.T) {
			n := newNode(t, nil)
			set := []*api.Assignment{assign("t1", api.TaskRunning, monitored)}
			n.m.Set(task.Set{Assignments: set})
			n.take()
			n.halt()
			time.Sleep(3 * time.Second)
			if tc.exit != nil {
				if err := n.exec.Kill("t1", *tc.exit); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			n.boot()
			defer n.halt()
			n.m.Set(task.Set{Assignments: set, Known: map[string]*api.TaskReport{"t1": n.lastOf("t1")}})
			n.take()
			if r := n.lastOf("t1"); r.Cause() != tc.cause || r.Ran != int64(tc.ran) {
				t.Errorf("%s: got %v, want cause %q after %v", tc.name, r, tc.cause, tc.ran)
			}
		})
	}
}
