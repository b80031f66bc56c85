package autoscale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api/route"
)

const (
	pagesOfReplica = 3 // a second, with four workers
	assetsOfPage   = 13
	steeredTime    = 2 * second
)

// learningSite models a service without max-concurrency in steps of a second. Its limit holds from the first overload on.
type learningSite struct {
	*world
	bottleneck int // replicas beyond this number add nothing; 0: there is none
	lastQueued time.Time
	most       int // replicas that were asked for
}

// visit sends page loads at a multiple of one replica's capacity.
func (s *learningSite) visit(load float64, d time.Duration) {
	for range d / second {
		s.serve(int(load * pagesOfReplica))
		s.pass(second)
		if scaling := s.web().Scaling; scaling != nil {
			s.most = max(s.most, scaling.Replicas)
		}
	}
}

func (s *learningSite) serve(pages int) {
	replicas := len(s.running("web"))
	if s.bottleneck > 0 {
		replicas = min(replicas, s.bottleneck)
	}

	waiting := s.traffic.Queued + pages
	served := min(waiting, replicas*pagesOfReplica)
	queued := min(waiting-served, 2*pages)
	requests := served * (1 + assetsOfPage)

	atTask := 4 * second / (pagesOfReplica * (1 + assetsOfPage))
	if queued > 0 {
		atTask = steeredTime
		s.lastQueued = time.Now()
	}

	counted := route.Counters{Arrivals: uint64(pages + served*assetsOfPage)}
	for range requests {
		counted.Observe(200, atTask, false)
	}
	s.traffic.InFlight = queued + int(float64(requests)*atTask.Seconds())
	s.traffic.QueueState = route.QueueState{Queued: queued}

	if time.Since(s.lastQueued) < 30*second {
		micros := uint64(atTask.Microseconds())
		assets := uint64(served * assetsOfPage)

		counted.LimitedArrivals = counted.Arrivals
		counted.Shed = uint64(waiting - served - queued)
		counted.Completed = uint64(served)
		counted.TaskMicros = counted.Completed * micros
		counted.Lanes[route.LaneSite] = route.LaneCounters{Arrivals: assets, Completed: assets, TaskMicros: assets * micros}
		counted.Lanes[route.LaneNavigation] = route.LaneCounters{
			Arrivals: uint64(pages), Unplaced: counted.Shed, Completed: counted.Completed, TaskMicros: counted.TaskMicros,
		}

		s.traffic.Occupied = int(float64(served) * atTask.Seconds())
		s.traffic.LimitedInFlight = s.traffic.InFlight
	}
	s.traffic.Total = s.traffic.Total.Add(counted)
}

func TestSpikeUnderALearnedLimitGetsEnoughReplicasAndNotTooMany(t *testing.T) {
	const needed = 4

	for _, target := range []string{"concurrency=3", "requests=32"} {
		for _, start := range []time.Duration{second, 30 * second} {
			t.Run(fmt.Sprintf("%s, start of %v", target, start), func(t *testing.T) {
				simulate(t, func(w *world) {
					site := &learningSite{world: w}
					w.put("web", routed+"autoscale.max=100 autoscale."+target)
					site.visit(0.5, minute)
					w.startTime = start

					site.visit(needed, 20*second+start)
					if got := len(w.running("web")); got < needed {
						w.t.Errorf("%d replicas run, want %d:\n%s", got, needed, w.decisions())
					}

					site.visit(needed, 3*minute)
					if site.most > 2*needed {
						w.t.Errorf("%d replicas were asked for, want at most %d:\n%s", site.most, 2*needed, w.decisions())
					}
				})
			})
		}
	}
}

func TestALearnedLimitIsNotTestedWithFewerReplicas(t *testing.T) {
	simulate(t, func(w *world) {
		site := &learningSite{world: w, bottleneck: 2}
		w.put("web", routed+"autoscale.min=2 autoscale.max=10 autoscale.concurrency=3")
		site.visit(1, minute)
		site.visit(10, 4*minute)

		w.after(0, 10, "")
		if decisions := strings.Join(w.decisions(), ""); strings.Contains(decisions, "replicas 10 to") {
			w.t.Errorf("replicas were removed:\n%s", decisions)
		}
	})
}
