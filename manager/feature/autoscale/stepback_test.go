package autoscale

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
)

const (
	recipe       = limited + "autoscale.min=2 autoscale.max=10 autoscale.concurrency=3 "
	noHelp       = "more replicas did not help"
	noBottleneck = 1000 // shared workers
	seeds        = 2
)

func simulatePages(t *testing.T, name string, backend int, test func(*pageSite)) {
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprintf("%s, seed %d", name, seed), func(t *testing.T) {
			simulate(t, func(w *world) { test(newPageSite(w, seed, backend)) })
		})
	}
}

func (w *world) stepsBack() int { return strings.Count(fmt.Sprint(w.decisions()), noHelp) }

func TestUselessReplicasAreTakenBack(t *testing.T) {
	for _, c := range []struct {
		name     string
		backend  int
		load     float64
		htmlOnly bool
		labels   string
	}{
		{name: "a front end", backend: 5, load: 3},
		{name: "a front end without assets", backend: 5, load: 3, htmlOnly: true},
		{name: "a sudden spike", backend: 5, load: 10, htmlOnly: true},
		{name: "the places swallow the queue", backend: 5, load: 1.5, htmlOnly: true, labels: "autoscale.max=40"},
		{name: "a database that is enough for four replicas", backend: 16, load: 3, labels: "autoscale.max=30"},
	} {
		simulatePages(t, c.name, c.backend, func(s *pageSite) {
			capacity := float64(c.backend)
			s.htmlOnly = c.htmlOnly
			s.put("web", recipe+c.labels)
			s.visit(2, 20*second)
			s.visit(c.load*capacity, 2*minute)

			served := s.visit(c.load*capacity, 6*minute) / capacity
			if served < 0.8 || s.stepsBack() < 2 {
				s.t.Errorf("served %.2f of the capacity, want 0.8 and a second try:\n%s", served, s.decisions())
			}
		})
	}
}

func TestUsefulReplicasComeFastAndStay(t *testing.T) {
	for _, c := range []struct {
		name     string
		workers  float64
		pageWork time.Duration
		coldFor  time.Duration
		labels   string
		within   time.Duration
		want     int
	}{
		{name: "concurrency", workers: 24, pageWork: second, labels: recipe, within: 10 * second, want: 6},
		{name: "requests", workers: 24, pageWork: second, labels: limited + "autoscale.min=2 autoscale.requests=72", within: 20 * second, want: 6},
		{name: "latency", workers: 12, pageWork: second, labels: limited + "autoscale.min=2 autoscale.latency=2s", within: 30 * second, want: 3},
		{name: "max is too low", workers: 80, pageWork: second, labels: recipe, within: 30 * second, want: 10},
		{name: "few responses", workers: 80, pageWork: 5 * second, labels: recipe, within: 40 * second, want: 10},
		{name: "a slow warm-up", workers: 60, pageWork: second, coldFor: minute, labels: recipe + "autoscale.warmup=1m", within: 30 * second, want: 10},
		{name: "an undeclared warm-up", workers: 60, pageWork: second, coldFor: minute, labels: recipe, within: 30 * second, want: 10},
	} {
		simulatePages(t, c.name, noBottleneck, func(s *pageSite) {
			s.pageWork = c.pageWork
			s.put("web", c.labels)
			s.visit(2, minute)
			s.coldFor = c.coldFor

			s.visit(c.workers, c.within)
			running := len(s.running("web"))

			s.visit(c.workers, 90*second)
			if running < c.want || s.stepsBack() > 0 {
				s.t.Errorf("%d replicas ran in time, want %d and no step back:\n%s", running, c.want, s.decisions())
			}
		})
	}
}

func TestWhatOverridesAStepBack(t *testing.T) {
	freeze := func(s *pageSite) { storetest.Commit(s.t, s.Store, decision.Freezes.Put("web", struct{}{})) }
	addNode := func(s *pageSite) {
		node := &api.NodeRecord{Id: "n2", Hostname: "n2", Role: api.RoleWorker, Availability: "pause", FeatureLevel: api.FeatureLevel}
		storetest.Commit(s.t, s.Store, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
	}
	const metric = "autoscale.metric.url=http://shop.test/queue autoscale.metric.target=1"

	for _, c := range []struct {
		name          string
		labels        string
		before, after func(*pageSite) // the step back
		want          int
	}{
		{name: "nothing", want: 2},
		{name: "a freeze", before: freeze, want: 10},
		{name: "missing data", before: func(s *pageSite) { s.traffic.Complete = false }, want: 10},
		{name: "another target", labels: metric, before: func(s *pageSite) { s.metric = "5" }, want: 5},
		{name: "a new node", after: addNode, want: 10},
		{name: "a changed sibling", after: func(s *pageSite) { s.put("php", "") }, want: 10},
		{name: "an autoscaled sibling", after: func(s *pageSite) { s.metric = "3" }, want: 10},
		{name: "the bottleneck has gone", after: func(s *pageSite) { s.pageWork /= 5 }, want: 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				s := newPageSite(w, 1, 5)
				s.htmlOnly = true
				s.pageWork = second / 4
				s.metric = "1"
				s.put("php", "autoscale.max=5 "+metric)
				s.put("web", recipe+c.labels)
				s.visit(2, 20*second)

				s.visit(30, 26*second)
				if c.before != nil {
					c.before(s)
				}

				s.visit(30, minute+probeTime)
				if c.after != nil {
					c.after(s)
				}

				s.visit(30, 26*second)
				s.after(0, c.want, "")
			})
		})
	}
}

// Responses during an update come from two versions, so they say nothing about the number of replicas.
func TestWhenAddedReplicasAreJudged(t *testing.T) {
	for _, c := range []struct {
		name        string
		updateDelay time.Duration // after the first replica
		judged      bool
	}{
		{name: "after an update", judged: true},
		{name: "during an update", updateDelay: time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				s := newPageSite(w, 1, 5)
				s.htmlOnly = true
				s.pageWork = second / 4
				s.put("web", recipe)
				s.visit(2, 20*second)

				// A new revision makes the leader forget its steps, so the spike has to come after it.
				s.put("web", recipe, func(spec *swarm.ServiceSpec) {
					spec.TaskTemplate.ContainerSpec.Image = "app:2"
					spec.UpdateConfig = &swarm.UpdateConfig{Parallelism: 1, Delay: c.updateDelay}
				})
				s.visit(2, 30*second)

				judged := false
				for i := 0; i < 120 && !judged; i++ {
					s.visit(30, second)
					judged = strings.Contains(s.web().Scaling.Reason, "testing whether fewer replicas")
				}
				if judged != c.judged || len(s.running("web")) <= 2 {
					s.t.Errorf("judged: %v, want %v, with %d replicas:\n%s", judged, c.judged, len(s.running("web")), s.decisions())
				}
			})
		})
	}
}

func TestOpenBodiesCountAsConcurrency(t *testing.T) {
	simulate(t, func(w *world) {
		w.put("web", recipe)
		w.traffic.InFlight = 40
		w.traffic.LimitedInFlight = 40
		w.traffic.OpenBodies = 12
		w.after(minute, 4, "concurrency 12 in all")
	})
}

func TestCeilingThatCostsResponsesIsRaised(t *testing.T) {
	completing := func(n uint64) route.Counters { return inOneLane(route.Counters{Completed: n, TaskMicros: n * 1000}) }

	for _, c := range []struct {
		name      string
		completed uint64 // by 2 replicas, where 10 did 1000
		queued    float64
		want      int // 0: no ceiling
	}{
		{"as good", 950, 9, 2},
		{"half as good", 500, 9, 4},
		{"all replicas were of use", 200, 9, 0},
		{"the spike is over", 200, 0, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			earlier := throughput{Counters: completing(1000), span: trialTime}
			held := &ceiling{replicas: 2, tried: 10, withMore: earlier, withFewer: earlier}
			first := reading{at: held.since.Add(settleTime), running: 2, queued: c.queued}
			last := reading{at: first.at.Add(trialTime), running: 2, queued: c.queued, counted: completing(c.completed)}

			if got := cmp.Or(held.corrected([]reading{first, last}), &ceiling{}).replicas; got != c.want {
				t.Errorf("the ceiling is %d, want %d", got, c.want)
			}
		})
	}
}
