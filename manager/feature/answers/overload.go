package answers

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"skein/manager/api/route"
	"skein/manager/feature/demand"
)

// This file tells overload from a bad release on routes with max-concurrency. Both make the queue shed requests. Those count as errors
// of the new version only while it hangs, or is much slower than the old one.

const (
	// shortestHang is for how long a version must shed requests without completing one.
	shortestHang = 5 * time.Second
	// A much slower version takes slowFactor times as long for a request, and its tasks complete less than slowShare of what old ones can.
	slowFactor = 4
	slowShare  = 0.75
)

// overload is what a series knows about the queue, as of its last reading.
type overload struct {
	old, next throughput
	// wasCollapsed says that tasks may still be working off requests from before the change, which looks like a hang.
	wasCollapsed bool

	now       time.Time
	hasQueue  bool
	hangAfter time.Duration

	isSlower    bool
	slowerSince time.Time // its first unplaced request as the slower version; zero: there is none
	lastHung    time.Time

	// cause says why unplaced requests were last counted, at the time lastCounted.
	cause       string
	lastCounted time.Time
}

// hangTime allows for an app whose requests always take long.
func hangTime(traffic route.Traffic) time.Duration {
	usual := completionsOf(traffic.Total, time.Time{}).meanTime()
	return max(shortestHang, slowFactor*usual)
}

// judge returns a sample as the checks are to see it.
func (o *overload) judge(counted Sample, traffic route.Traffic, old, next Version) Sample {
	o.now = counted.At
	o.hasQueue = traffic.Queued > 0
	o.hangAfter = hangTime(traffic)
	o.old.add(counted.Old, old.Tasks, o.now)
	o.next.add(counted.New, next.Tasks, o.now)

	o.trackHang()
	o.trackSlowness(old, counted.New)

	judged := Sample{At: o.now, Old: attemptsOf(counted.Old), New: attemptsOf(counted.New)}
	switch {
	case counted.New.Unplaced() == 0:
		return judged
	case o.hangs():
		o.cause = "the tasks complete none"
	case o.staysSlower():
		const text = "the new version takes %v for one, and the old version %v"
		o.cause = fmt.Sprintf(text, o.next.typicalTime().Round(time.Millisecond), sumCompletions(o.old.latest).meanTime().Round(time.Millisecond))

		// The assets of the few pages that it serves would otherwise outnumber the visitors whom it refuses.
		if unsent := unsentPerUnplaced(traffic.Total); unsent > 0 {
			counted.New.Shed += unsent * counted.New.Unplaced()
			o.cause += fmt.Sprintf(" (each counts as a page of %d requests)", 1+unsent)
		}
	default:
		return judged
	}

	o.lastCounted = o.now
	judged.New = judged.New.Add(unplacedAsErrors(counted.New))
	return judged
}

// unsentPerUnplaced returns how many further requests a service has lost with each one that got no place.
func unsentPerUnplaced(total route.Counters) uint64 {
	return uint64(demand.Of(total, 0).Unsent) / max(total.Unplaced(), 1)
}

func (o *overload) trackHang() {
	// A shared cause, such as a locked database, does not fill both queues in the same second. So half the time is enough for the old one.
	oldHangsToo := o.old.isShedding(o.now) && o.old.stuckFor() >= o.hangAfter/2
	if oldHangsToo || o.wasCollapsed {
		o.next.stuckSince = time.Time{}
	}

	if o.hangs() {
		o.lastHung = o.now
	}
}

func (o *overload) trackSlowness(old Version, counted route.Counters) {
	usual := sumCompletions(o.old.latest)
	takesLonger := usual.count >= Fewest && o.next.typicalTime() > slowFactor*usual.meanTime()

	// A good task with more places than workers also takes longer when it is full. But it then completes as much as any.
	completesFewer := o.next.rate(o.now) < slowShare*o.old.bestRate

	o.isSlower = old.Tasks > 0 && takesLonger && completesFewer
	if !o.isSlower {
		o.slowerSince = time.Time{}
	} else if counted.Unplaced() > 0 {
		o.slowerSince = cmp.Or(o.slowerSince, o.now)
	}
}

func (o *overload) hangs() bool { return o.next.stuckFor() >= o.hangAfter }

// staysSlower leaves out a cold start.
func (o *overload) staysSlower() bool {
	return !o.slowerSince.IsZero() && o.now.Sub(o.slowerSince) >= warmUp
}

func (o *overload) responds(version *throughput) bool {
	return o.now.Sub(version.lastCompleted) < o.hangAfter/2
}

// isOverloaded reports whether a version works, and gets more requests than it can take.
func (o *overload) isOverloaded(version *throughput) bool {
	return version.isShedding(o.now) && o.responds(version)
}

// FallsBehind reports whether requests are queued while the new version responds to none, or much more slowly than the old one. Its
// errors are then still to come, so a verdict should wait.
func (s *Series) FallsBehind() bool {
	o := &s.overload
	requestsWait := o.hasQueue || o.next.isShedding(o.now)
	return requestsWait && (o.isSlower || !o.responds(&o.next))
}

// mayHangAgain reports whether it is too early to trust a version that has hung. If only one of its pages hangs, it serves for a moment
// whenever the route's timeout frees its places.
func (s *Series) mayHangAgain() bool {
	o := &s.overload
	return !o.lastHung.IsZero() && (o.now.Sub(o.lastHung) < patience || s.FallsBehind())
}

// ExplainShedding returns a clause for a verdict whose latest errors include shed requests, and else nothing.
func (s *Series) ExplainShedding() string {
	o := &s.overload
	if o.lastCounted.IsZero() || o.now.Sub(o.lastCounted) > window {
		return ""
	}
	return "; the queue sheds requests because " + o.cause
}

// attemptsOf leaves out the counts of the queue.
func attemptsOf(c route.Counters) route.Counters {
	return c.Sub(route.Counters{Shed: c.Shed, LeftQueue: c.LeftQueue, Completed: c.Completed, TaskMicros: c.TaskMicros})
}

// unplacedAsErrors also gives a 503 to a client that has left. Otherwise max-errors would miss a hang behind a long queue-timeout.
func unplacedAsErrors(c route.Counters) route.Counters {
	failed := route.Counters{Requests: c.Unplaced(), Errors: c.Unplaced()}

	failed.Statuses.Observe(http.StatusServiceUnavailable)
	for i := range failed.Statuses {
		failed.Statuses[i] *= c.Unplaced()
	}
	return failed
}

// countsBefore returns the latest counts of a site, in which one that hangs behind its queue shows as down.
func countsBefore(traffic route.Traffic, revisions []uint64, now time.Time) route.Counters {
	lately := Lately(traffic, revisions)
	if lately.Completed == 0 && spanOfLately(traffic, now) >= hangTime(traffic) {
		return lately.Add(unplacedAsErrors(lately))
	}
	return lately
}
