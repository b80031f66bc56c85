// This file tells the node's supervisor which tasks it shall end when the daemon stays away: those that the managers replace on another
// node then, so that they do not run twice for long.

package offline

import (
	"context"
	"log/slog"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/runtime/aligned"
)

// tellEvery is how often the tasks are looked at. A daemon that dies before has told nothing of its newest tasks: they run on.
const tellEvery = 5 * time.Second

// TellerConfig of a Teller. All members are required.
type TellerConfig struct {
	// Assignments and Reports are what the managers want of this node, and what became of it.
	Assignments func() []*api.Assignment
	Reports     func() []*api.TaskReport
	// Led reports whether this node hears from a leader. Without one nobody replaces anything, and all tasks run on.
	Led func() bool
	// Started reports whether a starting task has its process. Asking the supervisor about each of a thousand that wait is dear.
	Started func(taskID string) bool
	// HasVolume says whether a container has a volume of this node, which no other node has.
	HasVolume func(ctx context.Context, containerID string) (bool, error)
	// EndAfter is the supervisor's; 0: the container runs on.
	EndAfter func(ctx context.Context, containerID string, after time.Duration) error
	Logger   *slog.Logger
}

// Teller keeps the supervisor up to date.
type Teller struct {
	cfg  TellerConfig
	told map[string]time.Duration // by container
}

// NewTeller returns a Teller that has told nothing yet.
func NewTeller(cfg TellerConfig) *Teller { return &Teller{cfg: cfg, told: map[string]time.Duration{}} }

// Run tells what changes until ctx is done.
func (t *Teller) Run(ctx context.Context) error {
	for {
		t.look(ctx)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(tellEvery):
		}
	}
}

// look tells what the supervisor does not know. What fails is tried again with the next look.
func (t *Teller) look(ctx context.Context) {
	assignments, led := t.cfg.Assignments(), t.cfg.Led()
	after := make(map[string]time.Duration, len(assignments))
	for _, a := range assignments {
		after[a.TaskId] = 0
		if led {
			after[a.TaskId] = time.Duration(a.EndAfter)
		}
	}
	told := make(map[string]time.Duration, len(t.told))
	for _, r := range t.cfg.Reports() {
		want, assigned := after[r.TaskId]
		if !assigned || r.ContainerId == "" || api.TaskState(r.State).Terminal() || api.TaskState(r.State) < api.TaskRunning && !t.cfg.Started(r.TaskId) {
			continue
		}
		if was, known := t.told[r.ContainerId]; known && was == want {
			told[r.ContainerId] = was
			continue
		}
		err := t.tell(ctx, r.ContainerId, want)
		switch {
		case err == nil:
			told[r.ContainerId] = want
		case errdefs.IsNotImplemented(err): // an older supervisor, which could not be replaced: it ends nothing
			told[r.ContainerId] = want
		case errdefs.IsNotFound(err), errdefs.IsFailedPrecondition(err), ctx.Err() != nil: // it has ended, or is being made
		default:
			t.cfg.Logger.Warn("cannot pass the task's end-after time to the supervisor", "task", r.TaskId, "err", err)
		}
	}
	t.told = told
}

func (t *Teller) tell(ctx context.Context, container string, after time.Duration) error {
	if after > 0 {
		if has, err := t.cfg.HasVolume(ctx, container); err != nil {
			return err
		} else if has {
			after = 0
		}
	}
	return t.cfg.EndAfter(ctx, container, after)
}
