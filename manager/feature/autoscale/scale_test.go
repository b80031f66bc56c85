package autoscale

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

const (
	second, minute = time.Second, time.Minute

	bounds  = "autoscale.max=10 autoscale.cooldown=1m "
	byCPU   = bounds + "autoscale.cpu=50% "
	routed  = bounds + "routes=shop.example.com routes.port=80 "
	limited = routed + "routes.max-concurrency=4 "
)

// busy returns when web has four replicas for its load.
func (w *world) busy() {
	w.t.Helper()
	w.put("web", byCPU)
	w.cpus = 1.9
	w.after(2*minute, 4, "cpu 1.9 in all")
}

func TestLoadStep(t *testing.T) {
	simulate(t, func(w *world) {
		w.put("web", byCPU)
		w.pass(minute)
		w.cpus = 1 // a spike
		w.pass(4 * second)
		w.cpus = 0.1
		w.after(30*second, 1, "")
		w.cpus = 100
		w.after(10*second, 2, "")
		w.after(2*minute, 10, "max is 10")
		w.cpus = 0.7
		w.after(55*second, 10, "cooling down")
		w.after(30*second, 2, "")
		w.Store.View(func(tx store.ReadTx) {
			if n := tx.Service("web").Revision; n != 1 {
				t.Errorf("scaling made revision %d", n)
			}
		})
	})
}

func TestNoisyLoadDoesNotFlap(t *testing.T) {
	for seed, level := range []float64{0.45, 0.5, 0.55, 1, 1.1, 1.45, 2, 3.3} {
		simulate(t, func(w *world) {
			w.put("web", byCPU)
			random, most := rand.New(rand.NewPCG(uint64(seed), 0)), 0
			for range 600 {
				w.cpus = level * (0.8 + 0.4*random.Float64())
				w.pass(interval)
				n := len(w.running("web"))
				if most = max(most, n); n < most {
					w.t.Fatalf("at %v CPUs, give or take a fifth:\n%s", level, w.decisions())
				}
			}
		})
	}
}

func TestWhatKeepsReplicas(t *testing.T) {
	newImage := func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = "app:2" }
	for says, c := range map[string]struct{ begin, end func(*world) }{
		"no response":      {func(w *world) { w.nodeErr = errors.New("no response") }, func(w *world) { w.nodeErr = nil }},
		"frozen":           {func(w *world) { w.put("web", byCPU+"freeze=on") }, func(w *world) { w.put("web", byCPU) }},
		"during an update": {func(w *world) { w.stuck = true; w.put("web", byCPU, newImage) }, func(w *world) { w.stuck = false }},
	} {
		simulate(t, func(w *world) {
			w.busy()
			c.begin(w)
			w.cpus = 0
			w.quiet(func() { w.pass(5 * minute) })
			w.after(0, len(w.running("web")), says)
			c.end(w)
			w.after(50*second, 4, "")
			w.after(minute, 1, "")
		})
	}
}

func TestNewLeaderWaitsAWholeCooldown(t *testing.T) {
	simulate(t, func(w *world) {
		w.busy()
		w.quiet(func() { w.elect(); w.pass(2 * minute) })
		w.cpus = 0
		w.pass(50 * second)
		w.elect()
		w.after(55*second, 4, "cooling down")
		w.after(15*second, 1, "")
	})
}

func TestOtherSignals(t *testing.T) {
	for labels, set := range map[string]func(*world, int){
		"autoscale.requests=50":    func(w *world, on int) { w.rate = 190 * on },
		"autoscale.concurrency=10": func(w *world, on int) { w.traffic.InFlight = 38 * on },
		"autoscale.latency=100ms":  func(w *world, on int) { w.rate = 20 + 280*on },
		"autoscale.memory=100M":    func(w *world, on int) { w.memory = int64(380 * mib * on / max(1, len(w.running("web")))) },
	} {
		simulate(t, func(w *world) {
			w.put("web", routed+labels)
			for range 120 {
				set(w, 1)
				w.pass(second)
			}
			want := 4
			if w.rate == 300 {
				want = 3
			}
			w.quiet(func() { w.after(20*minute, want, "") })
			set(w, 0)
			w.after(4*minute, 1, "")
			if w.sampled > 0 && labels != "autoscale.memory=100M" {
				t.Errorf("%s: tasks were measured", labels)
			}
		})
	}
}

func TestZeroAndBack(t *testing.T) {
	simulate(t, func(w *world) {
		labels := routed + "autoscale.min=0 autoscale.cpu=0.5 "
		w.put("web", labels)
		w.cpus, w.traffic.Complete = 0.01, false
		w.after(3*minute, 1, "not all requests are counted")
		w.traffic.Complete, w.traffic.InFlight = true, 1
		w.after(3*minute, 1, "requests arrive")
		w.traffic.InFlight = 0
		w.after(65*second, 0, "no requests")
		w.elect()
		w.after(10*second, 0, "")
		w.traffic.Held = 1
		w.held <- struct{}{}
		w.after(second, 1, "")
		w.traffic.Held = 0
		w.after(55*second, 1, "")
		w.after(30*second, 0, "")
		w.put("web", labels+"priority=1") // a new revision shows that it runs
		w.after(second, 1, "")
		w.after(90*second, 0, "")
	})
}

func TestFailingServiceDoesNotGoToZero(t *testing.T) {
	simulate(t, func(w *world) {
		w.put("web", routed+"autoscale.min=0")
		w.quiet(func() {
			for range 100 {
				w.pass(3 * second)
				for _, id := range w.running("web") {
					w.report(id, api.TaskFailed, reason.Exited)
				}
			}
		})
	})
}

func TestQueue(t *testing.T) {
	simulate(t, func(w *world) {
		w.metric = "0"
		w.put("web", bounds+"autoscale.min=0 autoscale.metric.url=http://queue.example/ autoscale.metric.target=10")
		w.after(70*second, 0, "")
		w.metric = "61"
		w.after(10*second, 4, "")
		w.after(10*second, 7, "metric 61")
		w.metric = "<html>"
		w.after(5*minute, 7, "neither a number nor JSON")
		w.metric = "0"
		w.after(75*second, 0, "")
	})
}

func TestSchedule(t *testing.T) {
	simulate(t, func(w *world) { // it is 09:00 in Tokyo
		w.put("web", bounds+"autoscale.min=0 autoscale.timezone=Asia/Tokyo autoscale.schedule.0.cron=5_9_*_*_* autoscale.schedule.0.for=10m autoscale.schedule.0.min=6")
		w.after(5*minute-second, 0, "")
		w.after(4*second, 6, "by the schedule 5 9 * * *")
		w.elect()
		w.after(10*minute-5*second, 6, "")
		w.after(5*second, 0, "")
	})
}

func TestNothingIsLeftOrWrittenInVain(t *testing.T) {
	simulate(t, func(w *world) {
		w.busy()
		version := w.Store.Version()
		if w.pass(10 * minute); w.Store.Version() != version {
			t.Error("a steady load writes to the log")
		}
		w.put("web", byCPU+"resources.mode=auto resources.memory.max=100M")
		w.pass(10 * second)
		w.resign()
		storetest.Commit(w.t, w.Store, &api.Change{Kind: &api.Change_DeleteService{DeleteService: "web"}})
		for _, want := range []int{3, 0} {
			w.Store.View(func(tx store.ReadTx) {
				if got := leftovers(tx, "web"); len(got) != want {
					t.Errorf("documents %v, want %d", got, want)
				}
			})
			w.elect()
			w.pass(5 * second)
		}
	})
}
