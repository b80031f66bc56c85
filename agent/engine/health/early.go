package health

import (
	"context"
	"time"

	"skein/agent/engine/record"
	"skein/runtime/backoff"
)

// The pause between early probes is a share of the task's age: a slow start is noticed a little late, and costs few probes.
const (
	earlyShare    = 5
	minEarlyPause = 50 * time.Millisecond
	maxEarlyPause = 2 * time.Second
)

// probedEarly is for tasks that name no start interval. Not for those that a new daemon finds running, which would all be probed at once.
func probedEarly(r record.Container) bool {
	return r.Task != "" && r.HealthCheck().StartInterval == 0 && time.Since(r.State.StartedAt) < 10*time.Second
}

// passesEarly probes until the next probe that counts is due, and reports whether one has succeeded. Failures leave no trace.
func (h *Monitor) passesEarly(ctx context.Context, begun, due time.Time) bool {
	r := h.cfg.Container
	for took := time.Duration(0); ; {
		pause := max(minEarlyPause, min(time.Since(begun)/earlyShare, maxEarlyPause), took) // a costly check must not starve the start
		if time.Until(due) < 2*pause || backoff.Sleep(ctx, pause) != nil {
			return false
		}
		// The images of databases first run a server that only the check can reach, and then stop it.
		if h.cfg.Paused() || len(r.Config.ExposedPorts) > 0 && !h.cfg.Listens() {
			continue
		}
		asked := time.Now()
		res := h.cfg.Prober.Probe(ctx, r, command(r, r.HealthCheck()), min(Timeout(r.HealthCheck()), time.Until(due)))
		if took = time.Since(asked); ctx.Err() == nil && res.ExitCode == 0 {
			return h.record(res, 0, true)
		}
	}
}
