package execs

import (
	"context"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"skein/agent/engine/containers"
	"skein/runtime"
)

// execAfterPause starts a process, and returns its pid. It waits for a pause that the daemon holds, as for a backup or a standby round.
func (xs *Runner) execAfterPause(ctx context.Context, c *containers.Entry, p runtime.Process) (int, error) {
	for {
		changed, err := awaitResume(ctx, c)
		if err != nil {
			return 0, err
		}
		pid, err := xs.cfg.Supervisor.Exec(ctx, c.Record().ID, p)
		if !cerrdefs.IsFailedPrecondition(err) {
			return pid, err
		}
		// A pause may have begun since the look at the record. It is recorded by the time that the container's lock is free.
		if c.Record().State.Held {
			if err := c.Acquire(); err != nil {
				return 0, err
			}
			c.Op.Unlock()
		}
		select {
		case <-changed:
		default:
			return 0, err
		}
	}
}

// awaitResume returns when the daemon does not hold the container paused. The channel is closed at the next change of the record.
func awaitResume(ctx context.Context, c *containers.Entry) (<-chan struct{}, error) {
	for {
		r, _, removed, changed := c.Watch()
		if removed || !r.State.PausedByDaemon() {
			return changed, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// withRunningTimeout is context.WithTimeout with a clock that stops while the daemon holds the container paused. When the time is over, the
// context's cause is context.DeadlineExceeded.
func withRunningTimeout(ctx context.Context, c *containers.Entry, left time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with the context
		for ctx.Err() == nil {
			changed, err := awaitResume(ctx, c)
			if err != nil {
				return
			}
			since := time.Now()
			select {
			case <-changed:
				left -= time.Since(since)
			case <-time.After(left):
				cancel(context.DeadlineExceeded)
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
