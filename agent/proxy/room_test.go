package proxy

import (
	"testing"

	"skein/manager/api"
)

// In a rolling update both versions share one pool, so only the ticket keeps them apart.
func TestQueuedRequestKeepsItsVersion(t *testing.T) {
	const oldVersion, newVersion = 1, 2
	tests := []struct {
		name               string
		fullTask, idleTask uint64
		takesIdleTask      bool
	}{
		{name: "the new version is full", fullTask: newVersion, idleTask: oldVersion},
		{name: "the old version is full", fullTask: oldVersion, idleTask: newVersion},
		{name: "its own version has room", fullTask: oldVersion, idleTask: oldVersion, takesIdleTask: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			full := &backend{node: &peer{}, places: newBusyRig(t, "").backendOf("a").places}
			full.revision = test.fullTask
			idle := &backend{node: &peer{}, places: &places{}}
			idle.revision = test.idleTask

			queued := &ticket{x: &exchange{}, drawn: full, to: &target{}}
			queued.to.MaxConcurrency = 1
			update := trial{service: &service{}, comparison: &api.Comparison{OldRevisions: []uint64{oldVersion}}}

			want := full
			if test.takesIdleTask {
				want = idle
			}
			if got, _ := queued.emptiest([]*backend{full, idle}, choice{trial: update}); got != want {
				t.Errorf("waits for the full task: %v, takes the idle one: %v", got == full, got == idle)
			}
		})
	}
}
