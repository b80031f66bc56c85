package proxy

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	// A request is slow if it takes minSlow, and slowFactor times as long as its kind takes at another task.
	minSlow    = time.Second
	slowFactor = 10

	maxKinds = 32 // that are remembered of one task
	// newWeight is the weight of the latest request in an average. It is above maxFailedShare, so a task that has just failed a kind of
	// request is no example for the others.
	newWeight      = 0.25
	maxFailedShare = 0.2
)

// record is how a task has answered this node lately. The mutex of its service's ejector guards what is not atomic.
type record struct {
	failures atomic.Int32             // requests in a row that had no good answer, whoever was to blame
	ejection atomic.Pointer[ejection] // nil: it is in rotation

	strikes      int       // those of the failures that its siblings do not share
	lastGood     time.Time // when it last answered well
	lastEjection ejection  // also if it has ended
	habits       []habit   // the least recently used one last
}

// habit is how a task answers one kind of request, on a moving average.
type habit struct {
	kind        requestKind
	took        time.Duration
	failedShare float64
}

func (r *record) failsRepeatedly() bool { return r.failures.Load() > 1 && r.ejection.Load() == nil }

func (r *record) indexOf(kind requestKind) int {
	return slices.IndexFunc(r.habits, func(h habit) bool { return h.kind == kind })
}

// learn adds an outcome to the task's habits. It reports whether the kind of request is new to the task.
func (r *record) learn(o outcome) (novel bool) {
	latest := habit{kind: o.kind, took: o.took}
	if o.result != answered {
		latest.failedShare = 1
	}
	at := r.indexOf(o.kind)
	novel = at < 0
	if novel {
		r.habits = append(r.habits[:min(len(r.habits), maxKinds-1)], latest)
		at = len(r.habits) - 1
	}
	average := r.habits[at]
	average.took += time.Duration(newWeight * float64(latest.took-average.took))
	average.failedShare += newWeight * (latest.failedShare - average.failedShare)
	copy(r.habits[1:], r.habits[:at])
	r.habits[0] = average
	return novel
}

// beats reports whether a task with this habit would have done clearly better than the outcome.
func (h habit) beats(o outcome) bool {
	if h.failedShare > maxFailedShare {
		return false
	}
	switch o.result {
	case errored:
		return true
	case timedOut:
		return o.took > 2*h.took
	}
	return o.took > slowFactor*h.took
}

// compareWithSiblings counts the other tasks that do better with the kind of request than b has done, and those that fare alike.
// Comparing by kind keeps long polls and broken pages from counting against whichever task happens to get them.
func compareWithSiblings(b *backend, all []*backend, o outcome, novel bool) (better, alike int) {
	for _, sibling := range all {
		if sibling == b {
			continue
		}
		other := &sibling.record
		at := other.indexOf(o.kind)
		switch {
		case at >= 0 && !other.habits[at].beats(o):
			alike++
		case !other.lastGood.After(b.record.lastGood):
			// It has answered nothing since the trouble began, and may have the same.
		case at >= 0:
			better++
		case novel && o.result == errored && other.failures.Load() == 0:
			better++ // where no path repeats, errors on ever new paths are all the evidence there is
		}
	}
	return better, alike
}
