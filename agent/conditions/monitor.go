// Package conditions finds out whether this node can do its work: whether its disk takes writes and has room, its supervisor answers, and
// it has memory left. It only observes. The agent reports the result to the leader, and the node's other parts read it here.
package conditions

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/runtime/aligned"
)

const (
	// checkEvery is how often each check runs.
	checkEvery = 3 * time.Second
	// A condition ends when its check has passed for firstHold. Each relapse within longestHold doubles that time, so a node does not flap.
	firstHold   = 10 * time.Second
	longestHold = 5 * time.Minute
)

// Check looks at one thing, and returns what is wrong with it, or nil. It must return within a second, whatever hangs. Calls do not overlap.
type Check func(ctx context.Context) *api.NodeCondition

// Monitor runs the checks. Its methods are safe for concurrent use. A nil Monitor has no conditions.
type Monitor struct {
	checks  []Check
	log     *slog.Logger
	refresh chan chan struct{}
	history map[api.NodeCondition_Kind]*episode // belongs to Run

	mu      sync.Mutex
	current api.Conditions
	changed chan struct{}
}

// episode is the latest time in which a condition held.
type episode struct {
	condition *api.NodeCondition // as first seen, so that a changing number in its text causes no writes to the Raft log
	hold      time.Duration
	ends      time.Time
}

// New returns a Monitor that does nothing before Run.
func New(log *slog.Logger, checks ...Check) *Monitor {
	return &Monitor{
		checks:  checks,
		log:     log,
		refresh: make(chan chan struct{}),
		history: map[api.NodeCondition_Kind]*episode{},
		changed: make(chan struct{}),
	}
}

// Current returns the node's conditions, which must not be modified.
func (m *Monitor) Current() api.Conditions {
	current, _ := m.Watch()
	return current
}

// Watch is Current, with a channel that is closed when the conditions change.
func (m *Monitor) Watch() (api.Conditions, <-chan struct{}) {
	if m == nil {
		return nil, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current, m.changed
}

// Refresh runs the checks now, and returns when they are done or ctx is.
func (m *Monitor) Refresh(ctx context.Context) {
	if m == nil {
		return
	}
	done := make(chan struct{})
	select {
	case m.refresh <- done:
	case <-ctx.Done():
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Run checks until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	// The log may be on the disk that hangs, so the checks never wait for it.
	go m.logChanges(ctx)
	m.checkAll(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case <-aligned.After(checkEvery):
			m.checkAll(ctx)
		case first := <-m.refresh:
			waiting := m.gatherRequests(first)
			m.checkAll(ctx)
			for _, done := range waiting {
				close(done)
			}
		}
	}
}

// gatherRequests lets all callers of Refresh that wait share one round of checks.
func (m *Monitor) gatherRequests(first chan struct{}) []chan struct{} {
	waiting := []chan struct{}{first}
	for {
		select {
		case next := <-m.refresh:
			waiting = append(waiting, next)
		default:
			return waiting
		}
	}
}

func (m *Monitor) checkAll(ctx context.Context) {
	now := time.Now()
	for _, check := range m.checks {
		if found := check(ctx); found != nil && ctx.Err() == nil {
			m.record(found, now)
		}
	}
	var current api.Conditions
	for _, kind := range slices.Sorted(maps.Keys(m.history)) {
		if e := m.history[kind]; now.Before(e.ends) {
			current = append(current, e.condition)
		}
	}
	m.publish(current)
}

// record begins or extends the episode of a condition.
func (m *Monitor) record(found *api.NodeCondition, now time.Time) {
	e := m.history[found.Kind]
	switch {
	case e == nil || now.Sub(e.ends) > longestHold:
		e = &episode{condition: found, hold: firstHold}
	case !now.Before(e.ends):
		e = &episode{condition: found, hold: min(2*e.hold, longestHold)}
	}
	e.ends = now.Add(e.hold)
	m.history[found.Kind] = e
}

func (m *Monitor) publish(current api.Conditions) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if current.Equal(m.current) {
		return
	}
	m.current = current
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *Monitor) logChanges(ctx context.Context) {
	wasUnfit := false
	for {
		current, changed := m.Watch()
		if len(current) > 0 {
			m.log.Warn("this node is unfit", "why", current.String())
		} else if wasUnfit {
			m.log.Info("this node is fit again")
		}
		wasUnfit = len(current) > 0
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
