package offline

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

// TestTeller: each change is told once, what failed again; a task with a volume runs on.
func TestTeller(t *testing.T) {
	tasks := []*api.Assignment{{TaskId: "a", EndAfter: int64(time.Hour)}, {TaskId: "volume", EndAfter: int64(time.Hour)}, {TaskId: "global"}, {TaskId: "waits", EndAfter: 1}, {TaskId: "ended", EndAfter: 1}}
	reports := []*api.TaskReport{{TaskId: "waits", ContainerId: "c-waits", State: uint32(api.TaskStarting)}, {TaskId: "ended", ContainerId: "c-ended", State: uint32(api.TaskFailed)}, {TaskId: "unassigned", ContainerId: "c-unassigned"}}
	for _, id := range []string{"a", "volume", "global"} {
		reports = append(reports, &api.TaskReport{TaskId: id, ContainerId: "c-" + id, State: uint32(api.TaskRunning)})
	}
	reports[len(reports)-1].State = uint32(api.TaskStarting) // it runs, and is not healthy yet
	var said []string
	var fail error
	led := true
	x := NewTeller(TellerConfig{
		Led:         func() bool { return led },
		Assignments: func() []*api.Assignment { return tasks }, Reports: func() []*api.TaskReport { return reports }, Logger: slog.New(slog.DiscardHandler),
		Started:   func(task string) bool { return task != "waits" },
		HasVolume: func(_ context.Context, id string) (bool, error) { return id == "c-volume", nil },
		EndAfter: func(_ context.Context, id string, after time.Duration) error {
			said = append(said, fmt.Sprint(id, " ", after))
			return fail
		},
	})
	expect := func(when string, want ...string) {
		t.Helper()
		said = nil
		x.look(t.Context())
		if slices.Sort(said); !slices.Equal(said, want) {
			t.Errorf("%s: told %q, want %q", when, said, want)
		}
	}
	all := []string{"c-a 1h0m0s", "c-global 0s", "c-volume 0s"}
	fail = errdefs.ErrUnavailable
	expect("the supervisor does not answer", all...)
	fail = nil
	expect("it answers", all...)
	expect("nothing changed")
	led = false
	expect("nobody leads", "c-a 0s", "c-volume 0s")
	led = true
	expect("somebody leads", "c-a 1h0m0s", "c-volume 0s")
	tasks[0] = &api.Assignment{TaskId: "a"}
	fail = errdefs.ErrFailedPrecondition
	expect("the cluster has one node now", "c-a 0s")
	fail = errdefs.ErrNotImplemented
	expect("once more", "c-a 0s")
	expect("an older supervisor is not asked again")
}
