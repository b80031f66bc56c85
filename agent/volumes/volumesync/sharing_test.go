package volumesync

import (
	"errors"
	"testing"

	"skein/agent/task"
	"skein/manager/api"
)

func TestStartBesideAStoppingTask(t *testing.T) {
	type wantedTask struct {
		id       string
		revision uint64
		mounts   bool
	}
	successor := []wantedTask{{"next", 2, true}}
	for _, tc := range []struct {
		name     string
		service  string       // of the stopping task; "web" is starting
		wanted   []wantedTask // of that service
		newcomer bool         // web has never had the volume
		adopted  bool         // a former daemon started web's old task
		starts   bool
	}{
		{name: "the worker is updated", service: "worker", wanted: successor, starts: true},
		{name: "after a restart of the daemon", service: "worker", wanted: successor, adopted: true, starts: true},
		{name: "the worker is scaled down", service: "worker", wanted: []wantedTask{{"sibling", 1, true}}, starts: true},
		{name: "the same service", service: "web", wanted: successor},
		{name: "removed or scaled to zero", service: "worker"},
		{name: "the worker drops the mount", service: "worker", wanted: []wantedTask{{"next", 2, false}}},
		{name: "its second replica has not dropped it yet", service: "worker", wanted: []wantedTask{{"next", 2, false}, {"sibling", 1, true}}},
		{name: "its successor has ended", service: "worker", wanted: []wantedTask{{"forgotten", 2, true}}},
		{name: "web is new to the volume", service: "worker", wanted: successor, newcomer: true},
	} {
		inWorld(t, tc.name, func(t *testing.T, w *world) {
			start := func(id string) (err error) {
				w.unlocked(func() { err = w.syncer.Start(t.Context(), id, []string{"db"}, nil) })
				return err
			}
			w.assignments = []*api.Assignment{{TaskId: "old", ServiceId: "web", Revision: 1}}
			if tc.adopted {
				w.running = []string{"old"}
				w.syncer.Changed()
				w.settle()
			} else if !tc.newcomer {
				if err := start("old"); err != nil {
					t.Fatal(err)
				}
			}

			w.assignments = []*api.Assignment{{TaskId: "new", ServiceId: "web", Revision: 2}, {TaskId: "stopping", ServiceId: tc.service, Revision: 1}}
			w.holders = map[string]bool{"new": false, "stopping": true}
			for _, other := range tc.wanted {
				w.assignments = append(w.assignments, &api.Assignment{TaskId: other.id, ServiceId: tc.service, Revision: other.revision})
				if other.mounts {
					w.holders[other.id] = false
				}
			}

			err := start("new")
			if tc.starts && err != nil || !tc.starts && !errors.As(err, new(task.Waiting)) {
				t.Errorf("got %v, want a start: %v", err, tc.starts)
			}
			w.unlocked(func() {
				if w.syncer.endingHolder("", "db") == "" {
					t.Error("a switch would not wait for the stopping task")
				}
			})
		})
	}
}
