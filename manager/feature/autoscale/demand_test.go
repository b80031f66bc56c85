package autoscale

import (
	"fmt"
	"testing"
	"time"

	"skein/manager/api/route"
)

// limitedSite models a route with max-concurrency in steps of a second. A worker takes 100 ms for a request.
type limitedSite struct {
	*world
	workers, places int // of a replica; the places are those of all nodes
	most            int // replicas that were asked for
}

const (
	perWorker    = 10 // requests a second
	queueSeconds = 5
)

func (s *limitedSite) replicaCapacity() int { return perWorker * min(s.workers, s.places) }

// visit sends requests at a multiple of one replica's capacity.
func (s *limitedSite) visit(load float64, d time.Duration) {
	arrivals := int(load * float64(s.replicaCapacity()))
	for range d / second {
		s.serve(arrivals)
		s.pass(second)
		if scaling := s.web().Scaling; scaling != nil {
			s.most = max(s.most, scaling.Replicas)
		}
	}
}

func (s *limitedSite) serve(arrivals int) {
	replicas := len(s.running("web"))
	waiting := s.traffic.Queued + arrivals
	completed := min(waiting, replicas*s.replicaCapacity())
	queued := min(waiting-completed, queueSeconds*arrivals)

	atTask := second / perWorker
	occupied := completed / perWorker
	if queued > 0 {
		atTask = atTask * time.Duration(max(s.places, s.workers)) / time.Duration(s.workers)
		occupied = replicas * s.places
	}

	counted := route.Counters{
		Arrivals:        uint64(arrivals),
		LimitedArrivals: uint64(arrivals),
		Shed:            uint64(waiting - completed - queued),
		Completed:       uint64(completed),
		TaskMicros:      uint64(completed) * uint64(atTask.Microseconds()),
	}
	counted = inOneLane(counted)
	for range completed {
		counted.Observe(200, atTask, false)
	}

	s.traffic.Total = s.traffic.Total.Add(counted)
	s.traffic.InFlight = queued + occupied
	s.traffic.QueueState = route.QueueState{Queued: queued, Occupied: occupied, LimitedInFlight: queued + occupied}
}

// The limits and targets are those that the scaling guide recommends.
func TestSpikeGetsEnoughReplicasAndNotTooMany(t *testing.T) {
	const needed = 4

	for _, c := range []struct {
		name                  string
		workers, nodes, limit int
		target                string
	}{
		{"one node", 4, 1, 4, "concurrency=3"},
		{"three nodes", 6, 3, 2, "concurrency=4.5"},
		{"three nodes, and a limit that was rounded up", 4, 3, 2, "concurrency=3"},
		{"three nodes and one worker", 1, 3, 1, "concurrency=0.75"},
		{"requests, one node", 4, 1, 4, "requests=30"},
		{"requests, three nodes", 4, 3, 2, "requests=30"},
	} {
		for _, start := range []time.Duration{second, 30 * second} {
			t.Run(fmt.Sprintf("%s, start of %v", c.name, start), func(t *testing.T) {
				simulate(t, func(w *world) {
					site := &limitedSite{world: w, workers: c.workers, places: c.nodes * c.limit}
					w.put("web", limited+"autoscale.max=100 autoscale."+c.target)
					site.visit(0.5, minute)
					w.startTime = start

					site.visit(needed, 20*second+start)
					if got := len(w.running("web")); got < needed {
						w.t.Errorf("%d replicas run, want %d:\n%s", got, needed, w.decisions())
					}

					site.visit(needed, 3*minute)
					w.t.Logf("at most %d replicas:\n%s", site.most, w.decisions())
					if site.most > 2*needed {
						w.t.Errorf("want at most %d", 2*needed)
					}
					w.after(0, 6, "")
				})
			})
		}
	}
}

func TestLatencyFollowsAnOverloadedQueue(t *testing.T) {
	for _, c := range []struct {
		name string
		load float64
		want int
	}{
		{"most requests are shed", 3.5, 4},
		{"too few are shed for the percentile", 1.03, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				site := &limitedSite{world: w, workers: 10, places: 10}
				w.put("web", limited+"autoscale.latency=500ms")

				site.visit(c.load, 10*minute)
				w.quiet(func() { site.visit(c.load, 5*minute) })
				w.after(0, c.want, "")
			})
		})
	}
}

// inOneLane counts all requests in the lane of the site, which adds no demand for the pages that visitors did not get.
func inOneLane(c route.Counters) route.Counters {
	c.Lanes[route.LaneSite] = route.LaneCounters{Arrivals: c.LimitedArrivals, Completed: c.Completed, TaskMicros: c.TaskMicros}
	return c
}

func TestConcurrency(t *testing.T) {
	const have = 9
	tenth := inOneLane(route.Counters{LimitedArrivals: 200, Completed: 200, TaskMicros: 200 * 100_000})
	none := inOneLane(route.Counters{LimitedArrivals: 200})

	for _, c := range []struct {
		name        string
		open        reading
		counted     route.Counters
		least, most float64
	}{
		{"no limit", reading{unlimited: 7}, route.Counters{}, 7, 7},
		{"arrivals times their duration", reading{occupied: 1}, tenth, 2, 2},
		{"long requests occupy places", reading{occupied: 5}, tenth, 5, 5},
		{"long polls on another route", reading{unlimited: 7, occupied: 1}, tenth, 9, 9},
		{"nothing is completed", reading{occupied: 4, queued: 100}, none, 4, have},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := scaler{labels: map[string]string{"skein.routes": "a.test:80", "skein.routes.max-concurrency": "4"}}
			s.Concurrency = 1
			s.traffic.Queued = int(c.open.queued)
			for range smoothRounds {
				s.readings = append(s.readings, c.open)
			}

			if got := s.concurrency(c.counted, 10*second, have); got.least != c.least || got.most != c.most {
				t.Errorf("%v to %v replicas, want %v to %v", got.least, got.most, c.least, c.most)
			}
		})
	}
}

func TestHeldRequestsOfALimitedRouteKeepTheServiceAwake(t *testing.T) {
	simulate(t, func(w *world) {
		w.put("web", limited+"autoscale.min=0 autoscale.concurrency=3")
		w.after(2*minute, 0, "")

		w.traffic.Held = 50
		w.traffic.InFlight = 50
		w.traffic.LimitedInFlight = 50
		w.held <- struct{}{}
		w.after(second, 1, "")
		w.after(3*minute, 1, "requests arrive")
	})
}
