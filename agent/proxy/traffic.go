package proxy

import (
	"sync"
	"sync/atomic"
	"time"

	"skein/agent/proxy/queue"
	"skein/manager/api/route"
)

// traffic counts a service's requests on this node between two reports, and has those that wait.
type traffic struct {
	inFlight, held atomic.Int64
	grpc           atomic.Bool // a task has answered gRPC
	arrivals       atomic.Uint64
	heldForDrain   atomic.Int64 // those of held that wait for the successor of a draining task

	// Of routes with max-concurrency, and of a learned limit.
	queue           queue.Queue
	backlog         backlog
	limitedInFlight atomic.Int64
	openBodies      atomic.Int64

	mu        sync.Mutex
	revisions map[uint64]*route.Counters
	failures  []route.Failure
	lanes     route.Lanes
}

func (t *traffic) count(revision uint64, latency time.Duration, status int, path string, frontPage bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(revision).Observe(status, latency, frontPage)
	if route.Failed(status, latency) && len(t.failures) < route.MaxFailures {
		t.failures = append(t.failures, route.Failure{Revision: revision, Path: route.PathPattern(path), Status: status})
	}
}

// countLateError is for a request that was counted as a success when its header came.
func (t *traffic) countLateError(revision uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(revision).Errors++
}

// countBrokenBody is countLateError with an example.
func (t *traffic) countBrokenBody(revision uint64, status int, path string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.of(revision).Errors++
	if len(t.failures) < route.MaxFailures {
		t.failures = append(t.failures, route.Failure{Revision: revision, Path: route.PathPattern(path), Status: status, BrokeOff: true})
	}
}

func (t *traffic) countArrival(isLimited bool, lane route.Lane) {
	t.arrivals.Add(1)
	if !isLimited {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.lanes[lane].Arrivals++
}

// countUnplaced is for a request that has waited in vain for the revision that it drew.
func (t *traffic) countUnplaced(revision uint64, lane route.Lane, hasLeft bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lanes[lane].Unplaced++
	if hasLeft {
		t.of(revision).LeftQueue++
	} else {
		t.of(revision).Shed++
	}
}

// countCompleted is for a request that had a place.
func (t *traffic) countCompleted(revision uint64, lane route.Lane, atTask time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.of(revision).Completed++
	t.of(revision).TaskMicros += uint64(atTask.Microseconds())

	t.lanes[lane].Completed++
	t.lanes[lane].TaskMicros += uint64(atTask.Microseconds())
}

// countInLane is countCompleted for a request that needed no place.
func (t *traffic) countInLane(lane route.Lane, atTask time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lanes[lane].Completed++
	t.lanes[lane].TaskMicros += uint64(atTask.Microseconds())
}

func (t *traffic) of(revision uint64) *route.Counters {
	if t.revisions == nil {
		t.revisions = map[uint64]*route.Counters{}
	}
	if t.revisions[revision] == nil {
		t.revisions[revision] = &route.Counters{}
	}
	return t.revisions[revision]
}

// take returns what there is to report, if anything, and begins to count anew.
func (t *traffic) take() (r route.ServiceReport, busy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.InFlight, r.Held = int(t.inFlight.Load()), int(t.held.Load())
	r.AwaitsDrain = t.heldForDrain.Load() > 0
	r.Queued, r.Occupied = t.queue.Len()
	r.LimitedInFlight = int(t.limitedInFlight.Load())
	r.OpenBodies = int(t.openBodies.Load())
	r.Arrivals = t.arrivals.Swap(0)

	r.Lanes = t.lanes
	t.lanes = route.Lanes{}
	for _, lane := range r.Lanes {
		r.LimitedArrivals += lane.Arrivals
	}

	if r.InFlight+r.Held+len(t.revisions) == 0 && r.Arrivals == 0 {
		return r, false
	}
	r.Revisions = map[uint64]route.Counters{}
	for n, c := range t.revisions {
		r.Revisions[n] = *c
	}
	r.Failures = t.failures
	t.revisions = nil
	t.failures = nil
	return r, true
}
