package canary

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/store/canarystate"
)

const (
	// window is how far back the latest requests are looked at by themselves: hours without errors must not hide a minute full of them.
	window = 30 * time.Second
	// Before the end of a step, fewer errors, or fewer requests for a percentile, count as chance.
	enoughErrors   = 5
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

func errorRate(c route.Counters) float64 {
	return 100 * float64(c.Errors) / float64(max(c.Requests, 1))
}

// fault says why the new version is worse than allowed, or nothing. What the old one does as badly is not held against it: the cause is
// elsewhere. With final set, it decides on however few requests there were.
func (s sample) fault(set *rollout.Settings, final bool) string {
	if (final || s.next.Errors >= enoughErrors) && errorRate(s.next) > errorRate(s.stable)+set.MaxErrors {
		return fmt.Sprintf("%d of %d requests failed (%.1f%%), against %d of %d with the old version; max-errors is %v%%",
			s.next.Errors, s.next.Requests, errorRate(s.next), s.stable.Errors, s.stable.Requests, set.MaxErrors)
	}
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
}

func (o *observation) add(s sample) {
	o.recent = append(slices.DeleteFunc(o.recent, func(old sample) bool { return s.at.Sub(old.at) > window }), s)
}

func (o *observation) total() sample  { return o.recent[len(o.recent)-1].since(o.first) }
func (o *observation) latest() sample { return o.recent[len(o.recent)-1].since(o.recent[0]) }
