package apps

import (
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/feature/demand"
)

// This file judges the requests that a route with max-concurrency has passed to no task. They are no attempts, so no other rule sees them.

const (
	// hangsAfter leaves the first requests of a burst at least 30 seconds, wherever in a period they came.
	hangsAfter = 30*time.Second + readEvery
	// rateWindow is the least time over which rates are measured. It is short, since they size a spike that may just have begun.
	rateWindow = 10 * time.Second
)

// queue tells a service that has too much to do from one whose places are all taken by requests that hang.
func (v *verdict) queue(h history) {
	if stalled, lasted := h.withoutCompletion(v.now); lasted >= hangsAfter && stalled.Unplaced() >= fewest {
		state := health.Down
		if answers.Good(stalled) > stalled.Unplaced() { // on its routes without a limit
			state = health.Degraded
		}
		v.add(state, health.Hangs, "requests hang: the tasks complete none, and %d have waited in the queue in vain", stalled.Unplaced())
		return
	}

	// Overload ends with its traffic, so a site that has become quiet does not look further back.
	loss := demand.LossOf(h.latest(0, v.now).sum(), fewest)

	switch {
	case loss.Lost >= fewest && 100*loss.Lost >= degradedPercent*loss.All:
		v.add(health.Degraded, health.Overloaded, "it is overloaded: %d of the last %d %s got 503 or left the queue", loss.Lost, loss.All, loss.Noun)
	case loss.Lost > 0 && 200*loss.Lost >= degradedPercent*loss.All:
		v.doubt(health.Overloaded)
	}
}

// withoutCompletion returns the counts since a task last completed a limited request, and for how long requests have found no place since.
func (h history) withoutCompletion(now time.Time) (c route.Counters, lasted time.Duration) {
	for _, p := range h {
		if p.Completed > 0 {
			break
		}

		c = c.Add(p.Counters)
		if p.Unplaced() > 0 {
			lasted = now.Sub(p.began)
		}
	}
	return c, lasted
}

func (h history) rates(now time.Time) health.Rates {
	var c route.Counters
	for i, p := range h {
		c = c.Add(p.Counters)
		span := max(now.Sub(p.began), route.ReportBusy)
		if span < rateWindow && i < len(h)-1 {
			continue
		}

		perSecond := func(n uint64) float64 { return float64(n) / span.Seconds() }
		return health.Rates{
			Arrivals:        perSecond(c.Arrivals),
			Responses:       perSecond(answers.Good(c) + answers.Refused(c)),
			LimitedArrivals: perSecond(c.LimitedArrivals),
			Completed:       perSecond(c.Completed),
			Unplaced:        perSecond(c.Unplaced()),
			Demand:          demand.Multiple(c, 0),
		}
	}
	return health.Rates{}
}
