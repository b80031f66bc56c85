package autoscale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
	"skein/test/lib/tier"
)

const (
	probeBegins = "testing whether fewer replicas do as well"
	probeFails  = "responses fell with fewer replicas"
)

func (w *world) probes() int { return strings.Count(fmt.Sprint(w.decisions()), probeBegins) }

// simulateVariants runs a test on a site that follows the guide's recipe, with each max, time to start, and seed.
func simulateVariants(t *testing.T, name string, backend int, test func(s *pageSite, most int)) {
	for _, most := range []int{10, 20} {
		for _, startTime := range []time.Duration{0, 15 * second} {
			for seed := range tier.Sample(t, uint64(8)) {
				t.Run(fmt.Sprintf("%s, max %d, starts of %v, seed %d", name, most, startTime, seed), func(t *testing.T) {
					simulate(t, func(w *world) {
						w.startTime = startTime
						w.put("web", fmt.Sprint(recipe, "autoscale.max=", most))
						test(newPageSite(w, seed, backend), most)
					})
				})
			}
		}
	}
}

func TestSiteWithASlowAPILosesAtMostAThird(t *testing.T) {
	for _, c := range []struct {
		name      string
		perSecond float64
		from, to  time.Duration // the time of a page
		within    time.Duration
		htmlOnly  bool
	}{
		{name: "plain requests", perSecond: 30, from: second / 5, to: 4 * second, within: 90 * second, htmlOnly: true},
		{name: "whole pages", perSecond: 16, from: second / 2, to: 6 * second, within: minute},
	} {
		simulateVariants(t, c.name, noBottleneck, func(s *pageSite, most int) {
			s.htmlOnly = c.htmlOnly
			s.pageWork = c.from
			s.visit(c.perSecond*c.from.Seconds(), 40*second)

			var peak int
			var missingFor time.Duration
			check := func() {
				running := len(s.running("web"))
				peak = max(peak, running)
				if running < peak {
					missingFor += second
				} else {
					missingFor = 0
				}

				if 3*running < 2*peak || missingFor > probeTime+s.startTime+interval {
					s.t.Fatalf("%d of %d replicas run, and some are missing for %v:\n%s", running, peak, missingFor, s.decisions())
				}
			}
			s.slowDown(c.perSecond, c.to, c.within, check)
			s.slowDown(c.perSecond, c.to, 7*minute, check)

			if running := len(s.running("web")); running != most || s.probes() > 3 || s.stepsBack() > 0 {
				s.t.Errorf("%d replicas run, want %d after at most three probes and no step back:\n%s", running, most, s.decisions())
			}
		})
	}
}

func TestSiteWithABottleneckServesItsCapacity(t *testing.T) {
	for _, c := range []struct {
		name     string
		backend  int
		pageWork time.Duration
		htmlOnly bool
	}{
		{name: "a saturated database", backend: 16, pageWork: second},
		{name: "nginx before php-fpm", backend: 5, pageWork: second},
		{name: "so few workers that visitors give up", backend: 3, pageWork: second},
		{name: "nginx without assets", backend: 5, pageWork: second, htmlOnly: true},
		{name: "nginx with slow pages", backend: 5, pageWork: 2 * second},
	} {
		simulateVariants(t, c.name, c.backend, func(s *pageSite, _ int) {
			capacity := float64(c.backend)
			s.htmlOnly = c.htmlOnly
			s.pageWork = c.pageWork
			s.visit(2, 20*second+s.startTime)
			s.visit(3*capacity, 2*minute)

			served := s.visit(3*capacity, 6*minute) / capacity
			s.t.Logf("served %.3f of the capacity", served)
			if served < 0.8 {
				s.t.Errorf("want 0.8:\n%s", s.decisions())
			}
		})
	}
}

func TestSiteWithALowMaxLosesNoReplica(t *testing.T) {
	simulateVariants(t, "a spike", noBottleneck, func(s *pageSite, most int) {
		s.htmlOnly = true
		s.visit(2, 20*second+s.startTime)
		s.visit(120, 6*minute)

		if running := len(s.running("web")); running != most || s.probes()+s.stepsBack() > 0 {
			s.t.Errorf("%d replicas run, want %d all the time:\n%s", running, most, s.decisions())
		}
	})
}

// until sends the load of ten replicas, and returns when the status gives a reason.
func (s *pageSite) until(reason string) (took time.Duration) {
	s.t.Helper()
	for !strings.Contains(s.web().Scaling.Reason, reason) {
		if took > 10*minute {
			s.t.Fatalf("the reason never was %q:\n%s", reason, s.decisions())
		}
		s.visit(30, second)
		took += second
	}
	return took
}

// simulateProbe runs a test from the moment at which a site with five shared workers goes from 10 replicas to 7.
func simulateProbe(t *testing.T, test func(*pageSite)) {
	simulate(t, func(w *world) {
		s := newPageSite(w, 1, 5)
		s.htmlOnly = true
		s.pageWork = second / 4
		s.put("web", recipe)
		s.visit(2, 20*second)

		s.until(probeBegins)
		test(s)
	})
}

func TestWhatEndsAProbe(t *testing.T) {
	// Each event lasts for 10 s. The replicas are counted 10 s after the probe's time is up.
	during := func(begin, end func(*pageSite)) func(*pageSite) {
		return func(s *pageSite) {
			begin(s)
			s.visit(30, 10*second)
			end(s)
		}
	}
	once := func(event func(*pageSite)) func(*pageSite) { return during(event, func(*pageSite) {}) }
	commit := func(change *api.Change) func(*pageSite) {
		return func(s *pageSite) { storetest.Commit(s.t, s.Store, change) }
	}
	node := &api.NodeRecord{Id: "n2", Hostname: "n2", Role: api.RoleWorker, Availability: "pause", FeatureLevel: api.FeatureLevel}

	for _, c := range []struct {
		name    string
		event   func(*pageSite)
		want    int
		says    string // in a decision
		ceiling int
	}{
		{name: "nothing", event: once(func(*pageSite) {}), want: 2, says: "7 to 2: " + noHelp, ceiling: 2},
		{name: "responses fall", event: once(func(s *pageSite) { s.backend = 3 }), want: 10, says: "7 to 10: max is 10; " + probeFails},
		{name: "responses stop", event: once(func(s *pageSite) { s.backend = 0 }), want: 10, says: probeFails},
		{name: "the bottleneck goes", event: once(func(s *pageSite) { s.backend = 15 }), want: 10},
		{name: "a new node", event: once(commit(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})), want: 10},
		{name: "a new revision", event: once(func(s *pageSite) { s.put("web", recipe+"autoscale.cooldown=6m") }), want: 10},
		{name: "a new leader", event: once(func(s *pageSite) { s.elect() }), want: 10},
		{name: "a freeze", event: during(commit(decision.Freezes.Put("web", struct{}{})), commit(decision.Freezes.Delete("web"))), want: 10},
		{
			name:  "missing data",
			event: during(func(s *pageSite) { s.traffic.Complete = false }, func(s *pageSite) { s.traffic.Complete = true }),
			want:  10,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateProbe(t, func(s *pageSite) {
				s.visit(30, 2*second)
				if status := s.web().Scaling; status.Replicas != 7 || status.Ceiling != 0 {
					t.Fatalf("during the probe, want 7 replicas and no known ceiling: %+v", status)
				}

				c.event(s)
				s.visit(30, 28*second)

				status := s.web().Scaling
				if status.Running != c.want || status.Ceiling != c.ceiling || !strings.Contains(fmt.Sprint(s.decisions()), c.says) {
					t.Errorf("want %d replicas, a ceiling of %d and %q: %+v\n%s", c.want, c.ceiling, c.says, status, s.decisions())
				}
			})
		})
	}
}

func TestUpdateEndsAProbe(t *testing.T) {
	simulateProbe(t, func(s *pageSite) {
		s.stuck = true
		s.put("web", recipe, func(spec *swarm.ServiceSpec) { spec.TaskTemplate.ContainerSpec.Image = "app:2" })
		s.visit(30, 2*minute)

		if status := s.web().Scaling; status.Replicas != 10 || s.probes() != 1 || s.stepsBack() > 0 {
			t.Errorf("want 10 replicas throughout the update: %+v\n%s", status, s.decisions())
		}
	})
}

func TestFailedProbeIsRepeatedAfterAGrowingPause(t *testing.T) {
	simulateProbe(t, func(s *pageSite) {
		for _, want := range []time.Duration{minute, 2 * minute} {
			s.backend = 3
			s.until(probeFails)
			s.backend = 5

			if pause := s.until(probeBegins); pause != want {
				t.Fatalf("the pause took %v, want %v:\n%s", pause, want, s.decisions())
			}
		}

		if took := s.until(noHelp); took != probeTime {
			t.Errorf("the step back came %v after the third probe began, want %v:\n%s", took, probeTime, s.decisions())
		}
	})
}

func TestNextTryNeedsAProbeOnlyAfterAChange(t *testing.T) {
	for _, c := range []struct {
		name       string
		meanwhile  func(*pageSite)
		wantProbes int
	}{
		{name: "the overload lasts", meanwhile: func(s *pageSite) { s.visit(30, ceilingTime+interval) }, wantProbes: 1},
		{name: "the overload has paused", meanwhile: func(s *pageSite) { s.visit(2, ceilingTime+interval) }, wantProbes: 2},
		{
			name: "the stack has changed",
			meanwhile: func(s *pageSite) {
				s.visit(30, minute)
				s.put("php", "")
				s.visit(30, interval)
			},
			wantProbes: 2,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateProbe(t, func(s *pageSite) {
				s.until(noHelp)
				c.meanwhile(s)
				s.until(noHelp)

				if s.probes() != c.wantProbes || s.stepsBack() != 2 {
					t.Errorf("want %d probes for two steps back:\n%s", c.wantProbes, s.decisions())
				}
			})
		})
	}
}

func TestProbeRemovesAtMostAThird(t *testing.T) {
	for _, c := range []struct {
		name                string
		tried, target, want int
	}{
		{"a third", 12, 2, 8},
		{"less where it does not divide", 5, 1, 4},
		{"no more than the trial found useless", 10, 8, 8},
		{"one of two", 2, 1, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			probe := &ceiling{stage: probing, tried: c.tried, replicas: c.target}
			if got := probe.probeReplicas(); got != c.want {
				t.Errorf("%d replicas stay, want %d", got, c.want)
			}
		})
	}
}

func TestProbeWaitsForASteadyMeasurement(t *testing.T) {
	for _, c := range []struct {
		name       string
		elapsed    time.Duration
		ranAtFirst float64 // 10 run at last
		queued     float64
		starting   bool
		want       int // replicas of 12; 20: the ceiling has ended
	}{
		{name: "steady", ranAtFirst: 10, queued: 9, want: 7},
		{name: "replicas were added meanwhile", ranAtFirst: 6, queued: 9, want: 12},
		{name: "replicas are starting", ranAtFirst: 10, queued: 9, starting: true, want: 12},
		{name: "replicas never start", elapsed: probeTime, ranAtFirst: 10, queued: 9, starting: true, want: 7},
		{name: "places are free", ranAtFirst: 10, want: 12},
		{name: "places stay free", elapsed: maxMeasuringTime, ranAtFirst: 10, want: 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := &observation{now: time.Unix(1000, 0), starting: c.starting}
			first := reading{at: o.now.Add(-trialTime), running: c.ranAtFirst, queued: c.queued}
			last := reading{at: o.now, running: 10, queued: c.queued, counted: route.Counters{Completed: 100}}
			held := &trial{readings: []reading{first, last}, ceiling: &ceiling{replicas: 2, tried: 6, since: o.now.Add(-c.elapsed)}}

			held.followProbe(o)
			if got, reason := held.ceiling.limit(o, nil, 12, 20, ""); got != c.want {
				t.Errorf("%d replicas are allowed, want %d: %s", got, c.want, reason)
			}
		})
	}
}

func TestVerdictOfAProbe(t *testing.T) {
	completing := func(n uint64) route.Counters { return inOneLane(route.Counters{Completed: n, TaskMicros: n * 1000}) }

	for _, c := range []struct {
		name          string
		running       float64
		completed     uint64 // where 10 replicas did 1000
		queued        float64
		wantConfirmed bool
		wantFall      bool
	}{
		{name: "as good", running: 7, completed: 950, queued: 9, wantConfirmed: true},
		{name: "a little better", running: 7, completed: 1200, queued: 9, wantConfirmed: true},
		{name: "all replicas were of use", running: 7, completed: 700, queued: 9, wantFall: true},
		{name: "half of the removed ones were of use", running: 7, completed: 850, queued: 9, wantFall: true},
		{name: "min has let one go, which was of use", running: 9, completed: 900, queued: 9, wantFall: true},
		{name: "another target has kept all", running: 10, completed: 1000, queued: 9},
		{name: "the queue has gone", running: 7, completed: 1000},
	} {
		t.Run(c.name, func(t *testing.T) {
			earlier := throughput{Counters: completing(1000), span: trialTime}
			probe := &ceiling{stage: probing, replicas: 2, tried: 10, withMore: earlier, withFewer: earlier}
			first := reading{at: probe.since.Add(settleTime), running: c.running, queued: c.queued}
			last := reading{at: first.at.Add(trialTime), running: c.running, queued: c.queued, counted: completing(c.completed)}
			held := &trial{readings: []reading{first, last}, ceiling: probe}

			verdict := held.followProbe(&observation{now: last.at})
			if held.ceiling.isConfirmed() != c.wantConfirmed || (held.ceiling != nil) != c.wantConfirmed {
				t.Errorf("the ceiling is %+v; want one that is confirmed: %v, and else none", held.ceiling, c.wantConfirmed)
			}
			if strings.Contains(verdict, probeFails) != c.wantFall {
				t.Errorf("the verdict is %q; want a fall: %v", verdict, c.wantFall)
			}
		})
	}
}
