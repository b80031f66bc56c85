package task

import (
	"context"
	"errors"
	"time"

	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// Waiting is an error of Controller.Prepare and Start that says why the task may not use a volume yet. It is asked again, without a bound.
type Waiting string

func (w Waiting) Error() string { return string(w) }

// The pauses of a task that waits double between these: most wait for a predecessor that ends in a moment.
const (
	waitMin = 25 * time.Millisecond
	waitMax = time.Second
)

// patient repeats f while it says Waiting. Meanwhile the task's error tells why.
func (w *worker) patient(f func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		pauses := backoff.Doubling{First: waitMin, Max: waitMax}
		for {
			err := f(ctx)
			if !errors.As(err, new(Waiting)) {
				return err
			}
			w.report(w.state(), messageWaiting, reason.WaitsForVolume.Mark(err))
			if err := backoff.Sleep(ctx, pauses.Next()); err != nil {
				return err
			}
		}
	}
}

// Stopping reports whether a task was told to stop and has not ended yet, and whether it is assigned to this node at all.
func (m *Manager) Stopping(id string) (stopping, assigned bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.workers[id]
	if w == nil || w.state().Terminal() {
		return false, false // if its container runs all the same, nobody wants it to
	}
	return w.stopWanted(), true
}
