package autoscale

import (
	"fmt"
	"time"

	"skein/manager/api/route"
	"skein/manager/demand"
)

// This file measures services behind a limit. Their tasks never see more than they can take, so the demand shows only at the queue.

const (
	// maxSurplus times the replicas that would just keep up is the most that concurrency asks for while requests queue.
	maxSurplus = 1.5
	// multipleInBacklog stands in for the demand while the tasks work off the requests from before a learned limit.
	multipleInBacklog = 2.0
)

// concurrency counts the open requests that need no place. For the others it takes how many would be open if none had to wait
// (Little's law): the length of the queue says for how long replicas were too few, and not by how many.
func (s *scaler) concurrency(counted route.Counters, window time.Duration, have int) signal {
	if s.hasLearnedLimit(counted) {
		return s.concurrencyUnderLearnedLimit()
	}

	unlimited := s.mean(func(r reading) float64 { return r.unlimited })
	occupied := s.mean(func(r reading) float64 { return r.occupied })

	if counted.Completed == 0 {
		sig := shared("concurrency", unlimited+occupied, s.Concurrency, number)
		if counted.LimitedArrivals > 0 && s.traffic.Held+s.traffic.Queued > 0 {
			sig.most = max(sig.most, float64(have))
			sig.Missing = "requests wait, and none has been completed"
		}
		return sig.ofRoutes(unlimited / s.Concurrency)
	}

	estimate := demand.Of(counted, s.traffic.Queued)
	asked := estimate.Work / window.Seconds()
	sig := shared("concurrency", unlimited+max(asked, occupied), s.Concurrency, number)
	sig.keepsVisitorsOut = estimate.Unsent > 0

	// If the nodes have more places at a task than it has workers, the time at a full task includes a wait inside the app. What full
	// tasks complete is their capacity either way.
	if capacity := s.replicaCapacity(demand.TimesOf(counted)); capacity > 0 {
		keepingUp := asked / capacity
		sig.least = min(sig.least, unlimited/s.Concurrency+maxSurplus*keepingUp)
	}
	return sig.ofRoutes(unlimited / s.Concurrency)
}

func (s *scaler) hasLearnedLimit(counted route.Counters) bool {
	return demand.LimitOf(s.labels, counted.LimitedArrivals > 0) == demand.Learned
}

// concurrencyUnderLearnedLimit counts the open requests, as without a limit. But the limit lets requests wait 2 seconds inside the app,
// so one of 100 ms is open twenty times as long as it needs. They can keep replicas, but what the full tasks complete bounds the growth.
func (s *scaler) concurrencyUnderLearnedLimit() signal {
	sig := shared("concurrency", s.mean(func(r reading) float64 { return r.inFlight }), s.Concurrency, number)

	counted, replicas := s.roundsWithQueue()
	if replicas == 0 {
		// The proxies' queue has gone, and the app's own follows within seconds. What was open until then is no load.
		for _, r := range s.readings {
			sig.least = min(sig.least, r.inFlight/s.Concurrency)
		}
		return sig
	}

	multiple := multipleInBacklog
	if demand.HasDrained(counted) {
		multiple = demand.MultipleUnderLearnedLimit(counted)
	}
	sig.least = min(sig.least, maxSurplus*multiple*replicas)
	sig.Text += fmt.Sprintf("; page loads queue, and about %.1f replicas would keep up", multiple*replicas)
	return sig
}

// roundsWithQueue returns the counts of the rounds that ended with a queue, and their mean number of replicas. That is 0 if there are none.
func (s *scaler) roundsWithQueue() (counted route.Counters, replicas float64) {
	rounds := 0.0
	for i, r := range s.readings[1:] {
		if r.queued > 0 {
			counted = counted.Add(r.counted.Sub(s.readings[i].counted))
			replicas += r.running
			rounds++
		}
	}
	return counted, replicas / max(rounds, 1)
}

// requests counts the arrivals, and those that refused visitors would have added.
func (s *scaler) requests(counted route.Counters, window time.Duration) signal {
	unsent := demand.Of(counted, s.traffic.Queued).Unsent
	if s.hasLearnedLimit(counted) {
		unsent = demand.UnsentUnderLearnedLimit(counted, s.traffic.Queued)
	}

	rate := (float64(counted.Arrivals) + unsent) / window.Seconds()
	unlimited := (float64(counted.Arrivals) - float64(counted.LimitedArrivals)) / window.Seconds()

	sig := shared("requests", rate, s.Requests, func(v float64) string { return number(v) + "/s" })
	sig.keepsVisitorsOut = unsent > 0
	return sig.ofRoutes(unlimited / s.Requests)
}

// replicaCapacity returns the work a second that a replica has completed in the rounds that ended with a queue, or 0.
func (s *scaler) replicaCapacity(times demand.Times) float64 {
	var completed, replicaSeconds float64
	for i, r := range s.readings[1:] {
		if r.queued > 0 {
			before := s.readings[i]
			completed += times.Completed(r.counted.Sub(before.counted))
			replicaSeconds += r.running * r.at.Sub(before.at).Seconds()
		}
	}

	if replicaSeconds == 0 {
		return 0
	}
	return completed / replicaSeconds
}

// withUnplaced counts the requests that got no place as the slowest of all.
func withUnplaced(counted route.Counters) route.Counters {
	unplaced := counted.Unplaced()
	counted.Requests += unplaced
	counted.Latency[len(counted.Latency)-1] += unplaced
	return counted
}

// standingWait is the time that requests spend in a queue that was never empty within the window. A service that is just beyond its
// capacity sheds too few requests for the percentile, although all of them wait for seconds.
func (s *scaler) standingWait(counted route.Counters, window time.Duration) time.Duration {
	shortest := s.readings[0].queued
	for _, r := range s.readings {
		shortest = min(shortest, r.queued)
	}

	// The site's own requests pass the navigations that wait, so they do not move the queue.
	moved := float64(counted.Requests)
	if navigations := counted.Lanes[route.LaneNavigation].Completed; navigations >= minRequests {
		moved = max(moved-float64(counted.Lanes[route.LaneSite].Completed), float64(navigations))
	}
	return time.Duration(shortest / moved * float64(window))
}
