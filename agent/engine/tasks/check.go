package tasks

import (
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/health"
	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/runtime/reason"
)

// checkChange returns a task.CheckChange if the health check has another state than was last returned, and otherwise nil.
func (t *controller) checkChange(r record.Container, h *container.Health) error {
	var state reason.Check
	switch {
	case h == nil:
		return nil
	case h.Status == container.Unhealthy:
		state = reason.CheckUnhealthy
	case h.FailingStreak > 0:
		state = reason.CheckFailing
	case h.Status != container.Healthy:
		return nil // this daemon has no result yet, so what the last one reported stands
	}
	if t.check != nil && *t.check == state {
		return nil
	}
	t.check = &state
	change := task.CheckChange{State: state, Interval: health.Interval(r.HealthCheck())}
	if state == reason.CheckUnhealthy {
		last := h.Log[len(h.Log)-1]
		change.Code = sickness(r, h)
		change.Text = "unhealthy container: " + lastProbe(h)
		change.AllRetries = time.Duration(h.FailingStreak) * (change.Interval + last.End.Sub(last.Start))
	}
	return change
}
