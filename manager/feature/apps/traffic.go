package apps

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/aligned"
)

const (
	readEvery = 15 * time.Second
	// Requests are judged over shortWindow. On a quiet site it grows until it has enough of them, up to longWindow.
	shortWindow = time.Minute
	longWindow  = 10 * time.Minute
	enough      = 20

	fewest          = 5 // errors or slow requests that mean something
	degradedPercent = 5
	downPercent     = 90
	slow            = 2 * time.Second
)

type reading struct {
	at      time.Time
	counted map[string]route.Counters
}

// readings are those of longWindow, the newest first.
type readings struct{ list atomic.Pointer[[]reading] }

func (j *Judge) readTraffic(ctx context.Context) error {
	defer j.traffic.list.Store(nil)
	list := []reading{{at: time.Now()}} // a term counts from zero
	for {
		j.traffic.list.Store(new(list))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(readEvery):
		}
		list = slices.Concat([]reading{{time.Now(), j.Counted()}}, list[:min(len(list), int(longWindow/readEvery))])
	}
}

// lately leaves out what was counted before the end of the last update, which may have been the fix.
func (r *readings) lately(svc *store.Service, total route.Counters, now time.Time) (c route.Counters) {
	list := r.list.Load()
	if list == nil || total.Requests == 0 {
		return c
	}
	for _, earlier := range *list {
		if earlier.at.UnixNano() < svc.UpdateStatus.GetCompleted() {
			break
		}
		if c = total.Sub(earlier.counted[svc.Id]); c.Requests >= enough && now.Sub(earlier.at) >= shortWindow {
			break
		}
	}
	return c
}

func (v *verdict) requests(c route.Counters) {
	v.Traffic = health.Traffic{Requests: c.Requests, Errors: c.Errors, Statuses: c.Statuses.Map(), Median: c.Latency.Quantile(0.5)}
	if c.Errors >= fewest && 100*c.Errors >= degradedPercent*c.Requests {
		state := health.Degraded
		if 100*c.Errors >= downPercent*c.Requests {
			state = health.Down
		}
		v.add(state, health.Requests, "%d of the last %d requests failed", c.Errors, c.Requests)
	} else if c.Errors > 0 && 200*c.Errors >= degradedPercent*c.Requests {
		v.doubt(health.Requests)
	}
	if c.Requests >= fewest && v.Traffic.Median >= slow {
		v.add(health.Degraded, health.Slow, "requests are slow: half of the last %d took about %v or more", c.Requests, v.Traffic.Median.Round(100*time.Millisecond))
	}
}
