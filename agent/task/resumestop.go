// This file finishes a stop that a former daemon has begun.

package task

import (
	"context"
	"errors"
	"time"

	"skein/manager/api"
	"skein/runtime/reason"
)

// resumeStop takes over a container that has had its stop signal. Its clients were waited for before that, and its grace period runs.
// It never returns to service, even if its health check passes again: it is on its way out, and would get no other signal.
func (w *worker) resumeStop(ctx context.Context, signaledAt time.Time) stage {
	if w.stopWanted() {
		return (*worker).stop
	}

	// The managers still want the task, so the node had given it up. The details have ended with the former daemon.
	if w.state() < api.TaskRunning {
		return w.unready(ctx, errors.New("task: it was being stopped as not ready when the daemon restarted"))
	}
	w.unhealthySince = signaledAt
	return w.stopSick(ctx, Exit{Sick: reason.Unhealthy, Err: "unhealthy container: it was being stopped when the daemon restarted"})
}
