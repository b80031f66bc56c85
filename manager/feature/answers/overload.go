package answers

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"skein/manager/api/route"
	"skein/manager/demand"
)

// This file tells overload from a bad release behind a limit. Both make the queue shed requests. Those count as errors of the new
// version only while it hangs, is much slower than the old one, or has made the proxies learn a limit that the site did not need before.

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
	// mayLearn says that no route has max-concurrency, so that only a learned limit can shed. wasOverloaded is Before.Overloaded.
	mayLearn, wasOverloaded bool
	// hasNeededLimit says that requests were shed while isNew held.
	hasNeededLimit bool

	now       time.Time
	hasQueue  bool
	hangAfter time.Duration

	isSlower    bool
	slowerSince time.Time // its first unplaced request as the slower version; zero: there is none
	lastHung    time.Time

	// slowerFor adds up the times in which it was slower and shed requests, the last of which was lastSlower.
	slowerFor  time.Duration
	lastSlower time.Time

	// cause says why unplaced requests were last counted, at the time lastCounted.
	cause       string
	lastCounted time.Time
}

// IsOverloaded reports whether a limit, written or learned, keeps requests from the given revisions at the moment.
func IsOverloaded(traffic route.Traffic, revisions []uint64) bool {
	return traffic.Queued > 0 || Lately(traffic, revisions).Unplaced() > 0
}

// SetLimit tells the series how to read shed requests: by the service's labels, and by IsOverloaded from before the change.
func (s *Series) SetLimit(labels map[string]string, wasOverloaded bool) {
	s.overload.mayLearn = !demand.HasWrittenLimit(labels)
	s.overload.wasOverloaded = wasOverloaded
}

// hangTime allows for an app whose requests always take long.
func hangTime(traffic route.Traffic) time.Duration {
	usual := completionsOf(traffic.Total, time.Time{}).meanTime()
	return max(shortestHang, slowFactor*usual)
}

// judge returns a sample as the checks are to see it.
func (o *overload) judge(counted Sample, traffic route.Traffic, old, next Version) Sample {
	sinceLastReading := min(counted.At.Sub(o.now), reportLag)
	o.now = counted.At
	o.hasQueue = traffic.Queued > 0
	o.hangAfter = hangTime(traffic)
	o.old.add(counted.Old, old.Tasks, o.now)
	o.next.add(counted.New, next.Tasks, o.now)

	o.trackHang()
	o.trackSlowness(old, counted.New)
	if o.isSlower && o.next.isShedding(o.now) {
		o.slowerFor += sinceLastReading
		o.lastSlower = o.now
	}

	judged := Sample{At: o.now, Old: attemptsOf(counted.Old), New: attemptsOf(counted.New)}
	if counted.New.Unplaced() == 0 {
		return judged
	}

	o.hasNeededLimit = o.hasNeededLimit || o.isNew()
	switch {
	case o.hangs():
		o.cause = "the tasks complete none"
	case o.staysSlower():
		o.cause = o.describeSlowness()
	case o.isNew():
		o.cause = "the service has become overloaded during this change"
	default:
		return judged
	}

	// The assets of the few pages that it serves would otherwise outnumber the visitors whom it refuses.
	if unsent := o.unsentPerUnplaced(traffic.Total); unsent > 0 && !o.hangs() {
		counted.New.Shed += unsent * counted.New.Unplaced()
		o.cause += fmt.Sprintf(" (each counts as a page of %d requests)", 1+unsent)
	}

	o.lastCounted = o.now
	judged.New = judged.New.Add(unplacedAsErrors(counted.New))
	return judged
}

// isNew reports whether the new version alone needs a learned limit that the site did not need before. Without that limit, its
// visitors would have given up, and counted as errors. If the old version sheds too, the cause is the traffic or something shared.
func (o *overload) isNew() bool {
	return o.mayLearn && !o.wasOverloaded && !o.wasCollapsed && !o.old.isShedding(o.now)
}

func (o *overload) describeSlowness() string {
	if o.mayLearn {
		const text = "a task of the new version completes %.1f page loads a second, and one of the old version %.1f"
		return fmt.Sprintf(text, o.next.rate(o.now), o.old.capacity(o.now))
	}

	const text = "the new version takes %v for one, and the old version %v"
	return fmt.Sprintf(text, o.next.typicalTime().Round(time.Millisecond), sumCompletions(o.old.latest).meanTime().Round(time.Millisecond))
}

// unsentPerUnplaced returns how many further requests a service has lost with each one that got no place.
func (o *overload) unsentPerUnplaced(total route.Counters) uint64 {
	unsent := demand.Of(total, 0).Unsent
	if o.mayLearn {
		unsent = demand.UnsentUnderLearnedLimit(total, 0)
	}
	return uint64(unsent) / max(total.Unplaced(), 1)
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
	o.isSlower = old.Tasks > 0 && sumCompletions(o.old.latest).count >= Fewest && o.looksSlower()
	if !o.isSlower {
		o.slowerSince = time.Time{}
	} else if counted.Unplaced() > 0 {
		o.slowerSince = cmp.Or(o.slowerSince, o.now)
	}
}

func (o *overload) looksSlower() bool {
	// A learned limit makes the requests of any full version take 2 seconds, so only their number tells.
	if o.mayLearn {
		return o.next.isShedding(o.now) && slowFactor*o.next.rate(o.now) < o.old.capacity(o.now)
	}

	takesLonger := o.next.typicalTime() > slowFactor*sumCompletions(o.old.latest).meanTime()

	// A good task with more places than workers also takes longer when it is full. But it then completes as much as any.
	completesFewer := o.next.rate(o.now) < slowShare*o.old.bestRate
	return takesLonger && completesFewer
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

	// The workers of a slow version finish together, which makes it look faster for a moment.
	wasJustSlower := o.now.Sub(o.lastSlower) < shortestHang
	return requestsWait && (o.isSlower || wasJustSlower || !o.responds(&o.next))
}

// shedsAsErrors reports whether shed requests have counted as errors in the last seconds. The latest requests cannot tell: one page that
// gets through brings a dozen good ones for its assets, and looks like a recovery.
func (s *Series) shedsAsErrors() bool {
	return s.overload.now.Sub(s.overload.lastCounted) < shortestHang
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
	return route.Counters{Requests: c.Unplaced(), Errors: c.Unplaced(), Statuses: repeatStatus(http.StatusServiceUnavailable, c.Unplaced())}
}

func unplacedAsGivenUp(c route.Counters) route.Counters {
	return route.Counters{Requests: c.Unplaced(), GaveUp: c.Unplaced(), Statuses: repeatStatus(route.ClientGone, c.Unplaced())}
}

func repeatStatus(status int, times uint64) (statuses route.Statuses) {
	statuses.Observe(status)
	for i := range statuses {
		statuses[i] *= times
	}
	return statuses
}

// countsBefore returns the latest counts of a site, in which one that hangs behind its queue shows as down.
func countsBefore(traffic route.Traffic, labels map[string]string, revisions []uint64, now time.Time) route.Counters {
	lately := Lately(traffic, revisions)
	if lately.Completed > 0 || spanOfLately(traffic, now) < hangTime(traffic) {
		return lately
	}

	// A learned limit always begins with a backlog. The site must look collapsed then, as it did a moment earlier: see keepsCollapsedTasks.
	if !demand.HasWrittenLimit(labels) {
		return lately.Add(unplacedAsGivenUp(lately))
	}
	return lately.Add(unplacedAsErrors(lately))
}
