package orchestrator

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

func TestWhichSlotAScaleDownKeeps(t *testing.T) {
	// Slot 1 serves the new version, and slot 2 the old one.
	halfUpdated := []string{"service web replicas=2 u.monitor=30s", "agents", "service web image=v2", "advance 2s agents"}

	tests := []struct {
		name        string
		setUp, then []string
		want        uint64
	}{
		{"the first, in a plain update", halfUpdated, []string{"service web replicas=1"}, 1},
		{"the old version, in a deploy", halfUpdated, []string{"fallback web", "service web replicas=1"}, 2},
		{
			name:  "not the version that is being rolled back",
			setUp: []string{"service web u.order=start-first", "agents", "fallback web", "service web image=v2 replicas=2", "status web.2 running"},
			then:  []string{"rollback web"},
			want:  1,
		},
		{
			name:  "one without a node, while a removed one still stops",
			setUp: []string{"service web replicas=3 delay=0s", "status web.2 running", "status web.3 running", "service web replicas=2"},
			then:  []string{"node a pause", "status web.2 failed", "status web.3 failed", "service web replicas=1"},
			want:  2,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := play(t, "node a")
			sc.play(test.setUp...)
			before := sc.tasks()

			sc.play(test.then...)

			// Only the earlier tasks tell: a slot that was wrongly removed is filled again.
			var kept []uint64
			for _, task := range sc.tasks() {
				existed := slices.ContainsFunc(before, func(earlier *store.Task) bool { return earlier.ID == task.ID })
				if existed && task.Desired < api.TaskRemove {
					kept = append(kept, task.Slot)
				}
			}
			if !slices.Equal(slices.Compact(kept), []uint64{test.want}) {
				t.Errorf("tasks stay in the slots %v, want only in %d", kept, test.want)
			}
		})
	}
}
