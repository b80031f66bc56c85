package orchestrator

import (
	"slices"
	"strconv"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

func TestWhichTasksOfASlotAreReaped(t *testing.T) {
	type task struct{ state, desired api.TaskState }
	var (
		waits    = task{api.TaskPending, api.TaskRunning}
		runs     = task{api.TaskRunning, api.TaskRunning}
		stopping = task{api.TaskRunning, api.TaskShutdown}
		crashed  = task{api.TaskFailed, api.TaskRunning} // The orchestrator has yet to see it.
		ended    = task{api.TaskFailed, api.TaskShutdown}
	)

	tests := []struct {
		name    string
		history int
		tasks   []task   // the oldest first
		want    []string // their indexes
	}{
		{"beyond the history", 1, []task{ended, ended, runs}, []string{"0"}},
		{"an unlimited history", -1, []task{ended, ended, runs}, nil},
		{"removed, but still running", 0, []task{{api.TaskRunning, api.TaskRemove}}, nil},
		{"waiting for a node", 1, []task{ended, waits}, nil},
		{"a crash that is not yet handled", 0, []task{crashed, runs}, nil},
		{"the newest stays without a history", 0, []task{ended, ended}, []string{"0"}},
		{"the newest counts once it has ended", 1, []task{ended, ended}, []string{"0"}},
		{"not while it stops", 1, []task{ended, stopping}, nil},
		{"nor before its crash is handled", 1, []task{ended, crashed}, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var tasks []*store.Task
			for i, given := range test.tasks {
				tasks = append(tasks, &store.Task{ID: strconv.Itoa(i), NodeID: "a", State: given.state, Desired: given.desired})
			}

			var got reaped
			got.reap(tasks, test.history)

			if !slices.Equal(got.ids, test.want) {
				t.Errorf("deleted %v, want %v", got.ids, test.want)
			}
		})
	}
}
