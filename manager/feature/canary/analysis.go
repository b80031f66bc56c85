package canary

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store/canarystate"
)

const (
	// window is how far back the latest requests are looked at by themselves: hours of quick answers must not hide a minute of slow ones.
	window = 30 * time.Second
	// Before the end of a step, fewer requests for a percentile count as chance.
	enoughRequests = 40
	quantile       = 0.95
)

// sample has the counters of both versions.
type sample struct {
	at           time.Time
	stable, next route.Counters
}

func sampleOf(t route.Traffic, state canarystate.State, now time.Time) sample {
	s := sample{at: now}
	for revision, c := range t.Revisions {
		if slices.Contains(state.New, revision) {
			s.next = s.next.Add(c)
		} else if slices.Contains(state.Old, revision) {
			s.stable = s.stable.Add(c)
		}
	}
	return s
}

func (s sample) since(earlier sample) sample {
	return sample{s.at, s.stable.Sub(earlier.stable), s.next.Sub(earlier.next)}
}

// tooSlow says why the new version is slower than allowed, or nothing. What the old one does as badly is not held against it: the cause is
// elsewhere. With final set, it decides on however few requests there were.
func (s sample) tooSlow(set *rollout.Settings, final bool) string {
	next, stable := s.next.Latency.Quantile(quantile), s.stable.Latency.Quantile(quantile)
	limit := set.MaxLatency
	if stable > limit {
		limit = stable + stable/2 // a bucket of the histogram
	}
	if set.MaxLatency > 0 && (final || s.next.Requests >= enoughRequests) && next > limit {
		return fmt.Sprintf("the 95th percentile of %d requests took %v, against %v of %d with the old version; max-latency is %v",
			s.next.Requests, next.Round(time.Millisecond), stable.Round(time.Millisecond), s.stable.Requests, set.MaxLatency)
	}
	return ""
}

// step names a stretch of an update in which tasks and shares stay the same.
type step struct {
	started         int64
	target, percent int
}

// observation is what this leader has seen of a step. Counters begin anew with each leader, and so does the step.
type observation struct {
	step    step
	first   sample
	recent  []sample  // those of the window
	blocked time.Time // since when it waits for tasks or requests; zero: it does not

	wasOverloaded bool // before the first step

	baseline     answers.Count // of the old version before the step
	answers      answers.Series
	literal      bool      // the user has set max-errors
	heard        time.Time // when all nodes were last known to be alive
	settled      time.Time // from when failures count
	disturbedNow bool      // a node or another service of the stack has not settled
}

func (o *observation) add(s sample) {
	o.recent = append(slices.DeleteFunc(o.recent, func(old sample) bool { return s.at.Sub(old.at) > window }), s)
}

func (o *observation) total() sample  { return o.recent[len(o.recent)-1].since(o.first) }
func (o *observation) latest() sample { return o.recent[len(o.recent)-1].since(o.recent[0]) }
