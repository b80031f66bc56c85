package dispatcher

import (
	"time"

	"skein/manager/api"
)

// Each holder wakes, writes and answers for a delta, whether it carries one endpoint or a hundred. So while many tasks start or stop,
// the changes that nobody waits for are gathered. Any other change goes at once, and takes them along.

const (
	// Each task under way beyond fewUnderWay lets those changes wait for waitPerTask, up to maxGathering.
	fewUnderWay  = 2
	waitPerTask  = 100 * time.Millisecond
	maxGathering = time.Second
	// underWayFor is how long a task that starts or drains counts. After that it may take any time, and promises no change soon.
	underWayFor = 10 * time.Second
)

// noteEndpoint records the change of an endpoint, either side of which may be nil.
func (s *spread) noteEndpoint(t *table, taskID string, old, next *api.TaskEndpoint) {
	from, to := old.GetState(), next.GetState()
	// A new endpoint must precede the assignment of its task, and clients wait for the first ready one of a service.
	joinsOthers := from == stateStarting && to == stateReady && t.ready[next.ServiceId] > 0
	hasDrained := from == stateDraining && next == nil
	t.changed.endpoints[taskID] = struct{}{}
	if !joinsOthers && !hasDrained {
		t.changed.urgent = true
	}

	t.countReady(old, -1)
	t.countReady(next, +1)
	switch {
	case to != stateStarting && to != stateDraining:
		delete(s.underWay, taskID)
	case to != from:
		s.underWay[taskID] = time.Now()
	}
}

func (t *table) countReady(e *api.TaskEndpoint, by int) {
	if e.GetState() != stateReady {
		return
	}
	t.ready[e.ServiceId] += by
	if t.ready[e.ServiceId] == 0 {
		delete(t.ready, e.ServiceId)
	}
}

// gatherTime returns how long after a delta the changes that are not urgent may wait.
func (s *spread) gatherTime() time.Duration {
	wait := -fewUnderWay * waitPerTask
	for id, since := range s.underWay {
		if time.Since(since) >= underWayFor {
			delete(s.underWay, id)
			continue
		}
		wait += waitPerTask
		if wait >= maxGathering {
			return maxGathering
		}
	}
	if len(s.underWay) == 0 { // An emptied map keeps its memory.
		s.underWay = map[string]time.Time{}
	}
	return max(wait, 0)
}

// gathers reports whether the changes of the tables wait for a later round, and sees to it that one comes. All tables wait or go
// together, so that a node wakes once.
func (d *Dispatcher) gathers(wait time.Duration) bool {
	d.gatheredAt = nil
	left := time.Until(d.spread.sent.Add(wait))
	if left <= 0 || d.sendsWholeTable() {
		return false
	}
	for _, t := range d.spread.tables {
		if t.changed.urgent {
			return false
		}
	}
	d.gatheredAt = time.After(left)
	return true
}

// sendsWholeTable reports whether this round gives a node a table. That must not hold changes which its version and digest lack.
func (d *Dispatcher) sendsWholeTable() bool {
	for n := range d.spread.resubscribe {
		for id := range n.nets {
			if n.getsTables() && !n.session.tables[id] {
				return true
			}
		}
	}
	return len(d.greets) > 0
}
