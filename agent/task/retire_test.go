package task_test

import (
	"slices"
	"testing"
	"time"

	"skein/agent/task"
	"skein/agent/task/tasktest"
	"skein/manager/api"
)

func TestDependantsRetireFirst(t *testing.T) {
	for name, tc := range map[string]struct {
		workerNeeds, after time.Duration
		running            []string
	}{
		"the database waits":     {workerNeeds: 5 * time.Second, after: 4 * time.Second, running: []string{"db", "worker"}},
		"and follows the worker": {workerNeeds: 5 * time.Second, after: 6 * time.Second},
		"the wait has a bound":   {workerNeeds: 10 * time.Minute, after: 61 * time.Second, running: []string{"worker"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNode(t, func(a *api.Assignment) tasktest.Script {
					if a.TaskId == "worker" {
						return tasktest.Script{ShutdownTime: tc.workerNeeds}
					}
					return tasktest.Script{}
				})
				defer n.halt()
				service := func(name string, dependsOn ...string) *api.Assignment {
					a := assign(name, api.TaskRunning)
					a.ServiceName = name
					a.DependsOn = dependsOn
					return a
				}
				n.m.Connected(true)
				n.m.Set(task.Set{Assignments: []*api.Assignment{service("db"), service("other"), service("worker", "db", "elsewhere")}})
				time.Sleep(10 * time.Second)
				go n.m.Retire(t.Context(), func(*api.Assignment) bool { return false })
				time.Sleep(tc.after)
				if running := slices.Sorted(slices.Values(n.exec.Running())); !slices.Equal(running, tc.running) {
					t.Errorf("%v run, want %v", running, tc.running)
				}
			})
		})
	}
}
