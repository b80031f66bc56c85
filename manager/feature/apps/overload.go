package apps

import (
	"fmt"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/demand"
	"skein/manager/feature/answers"
)

// This file judges the requests that a limit, written or learned, has passed to no task. They are no attempts, so no other rule sees them.

const (
	// hangsAfter leaves the first requests of a burst at least 30 seconds, wherever in a period they came.
	hangsAfter = 30*time.Second + readEvery
	// rateWindow is the least time over which rates are measured. It is short, since they size a spike that may just have begun.
	rateWindow = 10 * time.Second
)

// queue tells a service that has too much to do from one whose places are all taken by requests that hang. allHang says that
// nearly all requests which reach a task do so. The verdict must have its rates.
func (v *verdict) queue(h history, allHang bool) {
	if stalled, lasted := h.withoutCompletion(v.now); lasted >= hangsAfter && stalled.Unplaced() >= fewest {
		state := health.Down
		if answers.Good(stalled) > stalled.Unplaced() { // on its routes without a limit
			state = health.Degraded
		}
		v.add(state, health.Hangs, "requests hang: the tasks complete none, and %d have waited in the queue in vain", stalled.Unplaced())
		return
	}

	// Overload ends with its traffic, so a site that has become quiet does not look further back.
	counted := h.latest(0, v.now).sum()
	loss := demand.LossOf(counted, fewest)

	// An app that hangs gets a learned limit too. Until it completes something, nothing shows that it merely has a backlog.
	mayHang := allHang && counted.Completed == 0

	switch {
	case loss.Lost >= fewest && 100*loss.Lost >= degradedPercent*loss.All && !mayHang:
		state := health.Degraded
		if allHang {
			state = health.Down
		}
		const text = "it is overloaded: %d of the last %d %s got 503 or left the queue%s"
		v.add(state, health.Overloaded, text, loss.Lost, loss.All, loss.Noun, v.adviseReplicas())
	case loss.Lost > 0 && 200*loss.Lost >= degradedPercent*loss.All:
		v.doubt(health.Overloaded)
	}
}

// adviseReplicas returns a clause with the number that "skein why" advises too, or nothing.
func (v *verdict) adviseReplicas() string {
	rates := v.Traffic.Rates
	if rates.Unplaced == 0 || rates.Demand == 0 || v.Running == 0 || v.svc.Spec.Mode.Replicated == nil {
		return ""
	}
	return fmt.Sprintf("; about %d replicas would carry the load, unless they wait for another service", demand.Replicas(v.Running, rates.Demand))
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

func (h history) rates(labels map[string]string, now time.Time) health.Rates {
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
			Demand:          demandOf(labels, c, h[i+1:]),
		}
	}
	return health.Rates{}
}

// demandOf returns Rates.Demand for the counts that have followed some earlier periods, or 0 if it is not known yet.
func demandOf(labels map[string]string, c route.Counters, earlier history) float64 {
	if demand.LimitOf(labels, c.LimitedArrivals > 0) != demand.Learned {
		return demand.Multiple(c, 0)
	}

	// If the backlog has ended within the counts, their mean time looks well, but the tasks have completed too little for their span.
	if len(earlier) == 0 || !demand.HasDrained(earlier[0].Counters) || !demand.HasDrained(c) {
		return 0
	}
	return demand.MultipleUnderLearnedLimit(c)
}
