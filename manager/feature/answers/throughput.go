package answers

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api/route"
)

// This file measures what one version completes behind a limit.

// throughputWindow is the time over which rates and mean times are taken.
const throughputWindow = 10 * time.Second

// completions are the responses of one reading.
type completions struct {
	at      time.Time
	count   uint64
	took    time.Duration // in all, at the tasks
	perTask float64
}

func completionsOf(c route.Counters, at time.Time) completions {
	return completions{at: at, count: c.Completed, took: time.Duration(c.TaskMicros) * time.Microsecond}
}

func (c completions) meanTime() time.Duration { return c.took / time.Duration(max(c.count, 1)) }

func sumCompletions(readings []completions) (total completions) {
	for _, reading := range readings {
		total.count += reading.count
		total.took += reading.took
	}
	return total
}

type throughput struct {
	// latest does not age while the version gets no requests, as an old task beside its successor.
	latest []completions
	// bestRate is the most that a task has completed in a second. Its capacity is at least that.
	bestRate float64

	lastCompleted, lastUnplaced time.Time
	// servesSince is the time of the first response after the last pause.
	servesSince time.Time
	// stuckSince is the time of the first unplaced request since the last response; zero if there is none.
	stuckSince time.Time
}

// beginWith takes the counts of a span before the first reading.
func (t *throughput) beginWith(c route.Counters, span time.Duration, tasks int, now time.Time) {
	t.latest = []completions{completionsOf(c, now)}
	t.bestRate = float64(c.Completed) / span.Seconds() / float64(max(tasks, 1))
}

func (t *throughput) add(c route.Counters, tasks int, now time.Time) {
	if c.Unplaced() > 0 {
		t.lastUnplaced = now
		t.stuckSince = cmp.Or(t.stuckSince, now)
	}
	if c.Completed == 0 {
		return
	}

	if now.Sub(t.lastCompleted) >= shortestHang {
		t.servesSince = now
	}
	t.lastCompleted = now
	t.stuckSince = time.Time{}

	reading := completionsOf(c, now)
	reading.perTask = float64(c.Completed) / float64(max(tasks, 1))
	t.latest = append(t.latest, reading)
	for now.Sub(t.latest[0].at) >= throughputWindow && sumCompletions(t.latest[1:]).count >= Enough {
		t.latest = t.latest[1:]
	}

	t.bestRate = max(t.bestRate, t.rate(now))
}

// rate returns the responses of one task in a second.
func (t *throughput) rate(now time.Time) float64 { return t.rateWithin(throughputWindow, now) }

func (t *throughput) rateWithin(span time.Duration, now time.Time) float64 {
	perTask := 0.0
	for _, reading := range t.latest {
		if now.Sub(reading.at) < span {
			perTask += reading.perTask
		}
	}
	return perTask / span.Seconds()
}

// capacity returns the responses that one task can give in a second. A version that sheds shows that itself, and it may be less than
// its best rate, as when the database has slowed down. Old tasks that have just been recalled have not served for a whole window.
func (t *throughput) capacity(now time.Time) float64 {
	if !t.isShedding(now) {
		return t.bestRate
	}
	return t.rateWithin(min(now.Sub(t.servesSince)+route.ReportBusy, throughputWindow), now)
}

// typicalTime is the mean time at the task without the slowest reading, so that one slow request does not decide it.
func (t *throughput) typicalTime() time.Duration {
	if len(t.latest) == 0 {
		return 0
	}

	slowestFirst := func(a, b completions) int { return cmp.Compare(b.meanTime(), a.meanTime()) }
	sorted := slices.SortedFunc(slices.Values(t.latest), slowestFirst)
	return sumCompletions(sorted[1:]).meanTime()
}

// stuckFor returns for how long the version has lost requests in the queue without completing one.
func (t *throughput) stuckFor() time.Duration {
	if t.stuckSince.IsZero() {
		return 0
	}
	return t.lastUnplaced.Sub(t.stuckSince)
}

func (t *throughput) isShedding(now time.Time) bool { return now.Sub(t.lastUnplaced) < shortestHang }
