package firststart

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

// Period is tested in package deploy, with the records that real deploys write.

func TestFirstTaskOfASlot(t *testing.T) {
	for _, tt := range []struct {
		name     string
		earlier  []api.TaskState
		attempts uint64
		want     bool
	}{
		{name: "alone", want: true},
		{name: "after failed pulls", earlier: []api.TaskState{api.TaskRejected, api.TaskRejected}, attempts: 2, want: true},
		{name: "a restart", earlier: []api.TaskState{api.TaskFailed}, attempts: 1},
		{name: "a restart without history", attempts: 1},
		{name: "only the failed pull is kept", earlier: []api.TaskState{api.TaskRejected}, attempts: 2},
		{name: "moved off a node", earlier: []api.TaskState{api.TaskShutdown}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var slot []*store.Task
			for i, state := range tt.earlier {
				slot = append(slot, &store.Task{Generation: uint32(i), State: state})
			}
			task := &store.Task{Generation: 10, Restarts: &api.Restarts{Attempts: tt.attempts}}

			if got := isFirstOf(append(slot, task), task); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
