// Package health schedules a container's health check and derives its status from the results.
package health

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/runtime/backoff"
)

const (
	defaultProbe        = 30 * time.Second // interval and timeout, docker's defaults
	defaultProbeRetries = 3
	probeLogEntries     = 5
)

// Prober runs a command in a container.
type Prober interface {
	Probe(ctx context.Context, r record.Container, cmd []string, timeout time.Duration) *container.HealthcheckResult
}

// Config is what a Monitor needs. All members are required.
type Config struct {
	Container record.Container // must have a health check
	Prober    Prober
	Paused    func() bool
	Listens   func() bool // on a port that others can reach
	Changed   func(container.HealthStatus)
	// StreakChanged is called at the first failed probe and at the first that passes again, if the status stays the same.
	// It is also called at each failure that the first start excuses.
	StreakChanged func()

	// ListensItself is Listens without the sockets of other programs on the host's network.
	ListensItself func() bool
	// FirstStartEnded is called once for a container that was in its first start.
	FirstStartEnded func()

	// ShortageExcuses reports whether the node's lack of memory is to blame for a failed probe that began at that time.
	ShortageExcuses func(probeStart time.Time) bool
}

// Monitor checks one run of a container.
type Monitor struct {
	cfg  Config
	stop context.CancelFunc

	// Only run uses these.
	inFirstStart bool
	hasProgram   bool // the shell has found the program of the check

	mu     sync.Mutex
	report container.Health
}

// New returns a monitor in status "starting", and a function that probes until ctx is done or Stop is called.
func New(ctx context.Context, cfg Config) (h *Monitor, run func()) {
	ctx, stop := context.WithCancel(ctx)
	h = &Monitor{cfg: cfg, stop: stop, inFirstStart: cfg.Container.InFirstStart(), report: container.Health{Status: container.Starting}}
	return h, func() { h.run(ctx) }
}

// Stop ends the probes.
func (h *Monitor) Stop() { h.stop() }

// Report returns the status and the latest results.
func (h *Monitor) Report() *container.Health {
	h.mu.Lock()
	defer h.mu.Unlock()
	rep := h.report
	rep.Log = slices.Clone(rep.Log)
	return &rep
}

func (h *Monitor) run(ctx context.Context) {
	r := h.cfg.Container
	cfg := r.HealthCheck()
	interval, timeout := Interval(cfg), Timeout(cfg)
	retries := cmp.Or(cfg.Retries, defaultProbeRetries)
	begun, early := time.Now(), probedEarly(r)
	for {
		h.endFirstStartIfDue()

		wait := interval
		if inStart := time.Since(begun) < cfg.StartPeriod; inStart && h.status() == container.Starting {
			wait = min(wait, cmp.Or(cfg.StartInterval, 5*time.Second))
		}
		due := time.Now().Add(wait)
		if early && h.status() == container.Starting && h.passesEarly(ctx, begun, due) {
			h.cfg.Changed(h.status())
			continue
		}
		if backoff.Sleep(ctx, time.Until(due)) != nil {
			return
		}
		if h.cfg.Paused() {
			continue // a frozen container cannot answer, and is not to blame
		}

		// This comes before the probe, because one that began while the port was closed must not count.
		h.endFirstStartIfDue()
		res := h.cfg.Prober.Probe(ctx, r, command(r, cfg), timeout)
		excused := h.firstStartExcuses(ctx, res)
		if ctx.Err() != nil {
			return
		}
		wasFailing := h.failing()
		if h.record(res, retries, excused || time.Since(begun) < cfg.StartPeriod) {
			h.cfg.Changed(h.status())
		} else if excused || h.failing() != wasFailing {
			h.cfg.StreakChanged()
		}
	}
}

func (h *Monitor) failing() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report.FailingStreak > 0
}

func (h *Monitor) status() container.HealthStatus {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report.Status
}

// record takes a probe's result and reports whether the status changed.
func (h *Monitor) record(res *container.HealthcheckResult, retries int, inStart bool) bool {
	blamesNode := res.ExitCode != 0 && h.cfg.ShortageExcuses(res.Start)

	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.report.Status
	h.report.Log = append(h.report.Log, res)
	if len(h.report.Log) > probeLogEntries {
		h.report.Log = h.report.Log[1:]
	}
	if res.ExitCode == 0 {
		h.report.FailingStreak, h.report.Status = 0, container.Healthy
	} else if inStart && old == container.Starting {
		h.report.FailingStreak = 0 // Probes that could not be run may have counted.
	} else if blamesNode {
		h.report.FailingStreak = max(h.report.FailingStreak, 1) // The check shows as failing, but uses up no further retry.
	} else {
		h.report.FailingStreak++
		if h.report.FailingStreak >= retries {
			h.report.Status = container.Unhealthy
		}
	}
	return h.report.Status != old
}

// command is the command line of a check.
func command(r record.Container, cfg *container.HealthConfig) []string {
	cmd := cfg.Test[1:]
	if cfg.Test[0] == "CMD-SHELL" {
		shell := r.Config.Shell
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
		cmd = append(append([]string{}, shell...), cfg.Test[1])
	}
	return cmd
}

// Timeout is how long one probe of a check may take.
func Timeout(cfg *container.HealthConfig) time.Duration {
	if cfg == nil {
		return defaultProbe
	}
	return cmp.Or(cfg.Timeout, defaultProbe)
}

// Interval is the pause between two probes of a check.
func Interval(cfg *container.HealthConfig) time.Duration {
	return cmp.Or(cfg.Interval, defaultProbe)
}
