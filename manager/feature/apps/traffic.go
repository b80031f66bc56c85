package apps

import (
	"math"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
)

const (
	readEvery = 15 * time.Second
	// Requests are judged over shortWindow. On a quiet site it grows until it has enough of them, up to longWindow.
	shortWindow = time.Minute
	longWindow  = 10 * time.Minute
	enough      = 20
	// enoughForRate requests measure a low rate of errors well enough for the judgement not to flap.
	enoughForRate = 300

	fewest          = answers.Fewest
	degradedPercent = 5
)

type reading struct {
	at      time.Time
	counted map[string]route.Counters
}

// period is what a service has answered between two readings.
type period struct {
	route.Counters
	began time.Time
}

// history is the periods of longWindow, the newest first.
type history []period

// historyOf takes the readings, the newest first, and what has been counted until now.
func historyOf(readings []reading, serviceID string, total route.Counters) history {
	if total.Requests == 0 && total.Arrivals == 0 {
		return nil
	}
	h := make(history, 0, len(readings))
	for _, r := range readings {
		earlier := r.counted[serviceID]
		h = append(h, period{total.Sub(earlier), r.at})
		total = earlier
	}
	return h
}

// since leaves out the periods that began before a time.
func (h history) since(t time.Time) history {
	for i, p := range h {
		if p.began.Before(t) {
			return h[:i]
		}
	}
	return h
}

// latest returns at least shortWindow, and as much more as it takes to have a number of requests.
func (h history) latest(requests uint64, now time.Time) history {
	var seen uint64
	for i, p := range h {
		seen += p.Requests + p.Unplaced()
		if seen >= requests && now.Sub(p.began) >= shortWindow {
			return h[:i+1]
		}
	}
	return h
}

func (h history) sum() (c route.Counters) {
	for _, p := range h {
		c = c.Add(p.Counters)
	}
	return c
}

// sinceFirstError leaves out the good time before it, which would dilute a fault that has only just begun.
func (h history) sinceFirstError() history {
	for len(h) > 0 && h[len(h)-1].Errors == 0 {
		h = h[:len(h)-1]
	}
	return h
}

// keepsFailing reports whether errors have come again and again, and the good answers since the last one are too few to show an end.
// A single burst does not count, nor does an outage that is over.
func (h history) keepsFailing() bool {
	const leastPeriods, unlikely = 3, 1e-4
	var failing []int
	for i, p := range h {
		if p.Errors > 0 {
			failing = append(failing, i)
		}
	}
	if len(failing) < leastPeriods {
		return false
	}
	newest, oldest := failing[0], failing[len(failing)-1]
	during := h[newest : oldest+1].sum()
	rate := min(1, float64(during.Errors)/float64(during.Requests))
	chanceOfCalm := math.Pow(1-rate, float64(h[:newest].sum().Requests))
	return tooManyErrors(during) && chanceOfCalm > unlikely
}

func tooManyErrors(c route.Counters) bool {
	return c.Errors >= fewest && 100*c.Errors >= degradedPercent*c.Requests
}

// requests judges the server errors of the periods since the last update.
func (v *verdict) requests(h history) {
	const text = "%d of the last %d requests failed"
	c := h.latest(enough, v.now).sum()
	v.Traffic = health.Traffic{Requests: c.Requests, Errors: c.Errors, Succeeded: c.Succeeded(), Statuses: c.Statuses.Map(), Median: c.Latency.Quantile(0.5)}
	longer := h.latest(enoughForRate, v.now).sinceFirstError()
	switch {
	case answers.FailsEverybody(c):
		// A body can break off long after its request was counted.
		v.add(health.Down, health.Requests, text, c.Errors, max(c.Requests, c.Errors))
	case tooManyErrors(c):
		v.add(health.Degraded, health.Requests, text, c.Errors, c.Requests)
	case longer.keepsFailing() && tooManyErrors(longer.sum()):
		v.add(health.Degraded, health.Requests, text, longer.sum().Errors, longer.sum().Requests)
	case longer.keepsFailing(), c.Errors > 0 && 200*c.Errors >= degradedPercent*c.Requests:
		v.doubt(health.Requests)
	}
}
