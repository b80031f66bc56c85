package autoscale

import (
	"time"

	"skein/manager/api/route"
)

// This file measures routes with max-concurrency. Their tasks never see more than they can take, so the demand shows only at the queue.

// maxSurplus times the replicas that would just keep up is the most that concurrency asks for while requests queue.
const maxSurplus = 1.5

// concurrency counts the open requests of routes without a limit. For the others it takes how many would be open if none had to wait
// (Little's law): the length of the queue says for how long replicas were too few, and not by how many.
func (s *scaler) concurrency(counted route.Counters, window time.Duration, have int) signal {
	unlimited := s.mean(func(r reading) float64 { return r.unlimited })
	occupied := s.mean(func(r reading) float64 { return r.occupied })

	if counted.Completed == 0 {
		sig := shared("concurrency", unlimited+occupied, s.Concurrency, number)
		if counted.LimitedArrivals > 0 && s.traffic.Held+s.traffic.Queued > 0 {
			sig.most = max(sig.most, float64(have))
			sig.Missing = "requests wait, and none has been completed"
		}
		return sig
	}

	arrivals := float64(counted.LimitedArrivals) / window.Seconds()
	secondsAtTask := float64(counted.TaskMicros) / 1e6 / float64(counted.Completed)
	demand := max(arrivals*secondsAtTask, occupied)
	sig := shared("concurrency", unlimited+demand, s.Concurrency, number)

	// If the nodes have more places at a task than it has workers, the time at a full task includes a wait inside the app. What full
	// tasks complete is their capacity either way.
	if capacity := s.replicaCapacity(); capacity > 0 {
		keepingUp := arrivals / capacity
		sig.least = min(sig.least, unlimited/s.Concurrency+maxSurplus*keepingUp)
	}
	return sig
}

// replicaCapacity returns the requests a second that a replica has completed in the rounds that ended with a queue, or 0.
func (s *scaler) replicaCapacity() float64 {
	var completed, replicaSeconds float64
	for i, r := range s.readings[1:] {
		if r.queued > 0 {
			before := s.readings[i]
			completed += float64(r.counted.Sub(before.counted).Completed)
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
func (s *scaler) standingWait(requestsPerSecond float64) time.Duration {
	shortest := s.readings[0].queued
	for _, r := range s.readings {
		shortest = min(shortest, r.queued)
	}
	return time.Duration(shortest / requestsPerSecond * float64(time.Second))
}
