package task_test

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/agent/task"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/runtime/reason"
)

func TestOutOfMemoryWhileStopping(t *testing.T) {
	fullNode := &task.MemoryShortage{Hostname: "n1"}

	for _, test := range []struct {
		name   string
		script tasktest.Script
		want   reason.Reason
	}{
		{name: "a plain stop"},
		{name: "killed after its grace period", script: tasktest.Script{StopExit: task.Exit{Code: 137}}},
		{
			name:   "at its own limit",
			script: tasktest.Script{StopExit: task.Exit{Code: 137, OOM: true}},
			want:   reason.Reason{Code: reason.OutOfMemory},
		},
		{
			name:   "only a child process, on a full node",
			script: tasktest.Script{StopExit: task.Exit{OOM: true, Shortage: fullNode}},
			want:   reason.Reason{Code: reason.OutOfMemory, Node: "n1"},
		},
		{name: "a child process long before the stop", script: tasktest.Script{HasOOMKill: true, StopExit: task.Exit{OOM: true}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNode(t, func(*api.Assignment) tasktest.Script { return test.script })
				defer n.halt()
				n.m.Connected(true)
				n.m.Set(task.Set{Assignments: []*api.Assignment{assign("t1", api.TaskRunning)}})
				synctest.Wait()

				n.m.Update([]*api.Assignment{assign("t1", api.TaskShutdown)}, nil, nil)
				time.Sleep(time.Minute) // virtual time

				report := n.lastOf("t1")
				if api.TaskState(report.State) != api.TaskShutdown || report.Cause() != reason.ByOperator {
					t.Errorf("the end must be no failure: %v", report)
				}
				if why := report.Why(); why != test.want || (report.Err == "") != (test.want.Code == "") {
					t.Errorf("got %+v with the error %q, want %+v", why, report.Err, test.want)
				}
			})
		})
	}
}
