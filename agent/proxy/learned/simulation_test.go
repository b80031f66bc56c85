package learned

import (
	"fmt"
	"net/netip"
	"testing"
)

var oneAddress = netip.MustParseAddr("192.0.2.1")

func seeds() []uint64 {
	if testing.Short() {
		return []uint64{201}
	}
	return []uint64{201, 202}
}

// scenario is an app and its visitors.
type scenario struct {
	nodes          int // 0: one
	tasks, workers int
	page           page
	rate           curve
	more           func(*world) // may be nil
}

func (s scenario) play(seed uint64, learns bool) *world {
	w := newWorld(seed, max(s.nodes, 1), learns)
	for range s.tasks {
		w.addTask(s.workers)
	}
	w.browse(s.page, s.rate)
	if s.more != nil {
		s.more(w)
	}

	w.runUntil(caseEnds + routeTimeout)
	return w
}

func (s scenario) with(more func(*world)) scenario {
	s.more = more
	return s
}

func (s scenario) throughNodes(nodes int) scenario {
	s.nodes = nodes
	return s
}

// pool has two tasks of four workers. Its capacity is 8 mixed pages a second.
func pool(p page, rate curve) scenario { return scenario{tasks: 2, workers: 4, page: p, rate: rate} }

// database has five connections, and a capacity of 10 pages a second.
func database(rate curve) scenario {
	return scenario{tasks: 1, workers: 5, page: databasePage, rate: rate}
}

// benchmark has a capacity of one page a second.
func benchmark(rate curve) scenario {
	return scenario{tasks: 1, workers: 2, page: benchmarkPage, rate: rate}
}

func (w *world) servedBetween(class string, from, to float64) (count float64) {
	for _, began := range w.served[class] {
		if began >= from && began < to {
			count++
		}
	}
	return count
}

// lateRate is the whole pages a second in the third minute of the trouble.
func (w *world) lateRate() float64 { return w.servedBetween("pages", troubleEnds-60, troubleEnds) / 60 }

func stallAt(at, length float64) func(*world) {
	return func(w *world) { w.after(at, func() { w.stalledUntil = w.now + length }) }
}

func slowDown(slowness curve) func(*world) {
	return func(w *world) {
		for _, t := range w.tasks {
			t.slowness = slowness
		}
	}
}

// deployAt replaces a task every 15 s, by one that is cold for 5 s. The new ones are on trial for a minute.
func deployAt(at float64) func(*world) {
	return func(w *world) {
		for i, old := range w.tasks {
			w.after(at+15*float64(i), func() {
				old.isReady = false
				next := w.addTask(4)
				next.side = OnTrial
				next.slowness = between(w.now, w.now+5, 1, 5)
			})
		}

		w.after(at+60, func() {
			for _, t := range w.tasks {
				t.side = Established
			}
		})
	}
}

// rudeClient opens a hundred slow pages a second, and cancels them.
func rudeClient(from float64, addr netip.Addr) func(*world) {
	return func(w *world) {
		w.send(uncounted, request{cost: cost{delay: 30}, isPageLoad: true, client: addr}, 4, between(from, troubleEnds, 0, 100))
	}
}

func TestCollapsedSiteServesAgain(t *testing.T) {
	threefold := pool(mixedPage, inTrouble(4, 24))
	tests := []struct {
		name string
		scenario
		capacity, want float64 // in pages a second, and as a share of that
		isInSample     bool
	}{
		{name: "twice the load", scenario: pool(mixedPage, inTrouble(4, 16)), capacity: 8, want: 0.9, isInSample: true},
		{name: "three times", scenario: threefold, capacity: 8, want: 0.9},
		{name: "ten times", scenario: pool(mixedPage, inTrouble(4, 80)), capacity: 8, want: 0.9},
		{name: "three nodes", scenario: threefold.throughNodes(3), capacity: 8, want: 0.8, isInSample: true},
		{name: "the benchmark's page", scenario: benchmark(inTrouble(0.5, 3)), capacity: 1, want: 0.9},
		{name: "the benchmark's page, ten times", scenario: benchmark(inTrouble(0.5, 10)), capacity: 1, want: 0.9},
		{
			name: "two workers and pages of 1.5 s", capacity: 2 / 1.5, want: 0.9,
			scenario: scenario{tasks: 1, workers: 2, page: page{html: works(1.5, 0)}, rate: inTrouble(0.7, 4)},
		},
		{name: "no visitors before", scenario: pool(mixedPage, inTrouble(0, 24)), capacity: 8, want: 0.9},
		{name: "a deploy meanwhile", scenario: threefold.with(deployAt(troubleBegins + 50)), capacity: 8, want: 0.9},
		{name: "a stall meanwhile", scenario: threefold.with(stallAt(troubleBegins+100, 10)), capacity: 8, want: 0.9},
		{name: "a rude client meanwhile", scenario: database(inTrouble(5, 30)).with(rudeClient(troubleBegins+60, oneAddress)), capacity: 10, want: 0.9},
		{name: "beside long polls", scenario: database(inTrouble(5, 30)).with(func(w *world) { w.poll(500) }), capacity: 10, want: 0.9},
		{
			name: "beside redirects that need no database", capacity: 10, want: 0.9, isInSample: true,
			scenario: database(inTrouble(5, 30)).with(func(w *world) {
				w.send(uncounted, request{cost: cost{delay: 0.005}, isPageLoad: true, isNoPage: true}, 10, inTrouble(1, 6))
			}),
		},
		{
			name: "the database gets five times slower", capacity: 3.2, want: 0.9,
			scenario: scenario{tasks: 1, workers: 4, page: quickPage, rate: steady(10), more: slowDown(inTrouble(1, 5))},
		},
		{
			name: "a load test from one address, on a new route", capacity: 8, want: 0.9,
			scenario: pool(mixedPage, steady(0)).with(func(w *world) {
				w.send("pages", request{cost: cost{work: 1}, isPageLoad: true, client: oneAddress}, 10, inTrouble(0, 24))
			}),
		},
	}
	for _, test := range tests {
		if testing.Short() && !test.isInSample {
			continue
		}

		t.Run(test.name, func(t *testing.T) {
			if without := test.play(seeds()[0], false).lateRate() / test.capacity; without > 0.1 {
				t.Errorf("the case is no collapse: it serves %.2f of its capacity with no limit", without)
			}

			for _, seed := range seeds() {
				share := test.play(seed, true).lateRate() / test.capacity
				t.Logf("seed %d: %.2f of the capacity", seed, share)
				if share < test.want {
					t.Errorf("seed %d: want at least %.2f", seed, test.want)
				}
			}
		})
	}
}

func TestWhatALimitCostsOtherSites(t *testing.T) {
	// Any change of the order moves a few requests across their client's patience.
	const nothing = 0.98
	varied := mixedPage.withVariedPatience()

	tests := []struct {
		name string
		scenario
		keeps      float64 // for each class of clients, the share of what it gets with no limit
		isInSample bool
	}{
		{name: "nine tenths of the capacity", scenario: pool(varied, steady(7.2)), keeps: nothing},
		{name: "a short spike of patient visitors", scenario: pool(mixedPage.withLongPatience(), burst(10, 4, 24)), keeps: nothing, isInSample: true},
		{name: "200 patient visitors at once", scenario: pool(mixedPage.withLongPatience(), burst(1, 2, 200)), keeps: nothing},
		{name: "3,000 open requests", scenario: pool(waitingPage(steady(15), 0.5).withLongPatience(), inTrouble(20, 200)), keeps: nothing},
		{name: "long polls", scenario: pool(lightPage, steady(2)).with(func(w *world) { w.poll(1000) }), keeps: nothing},
		{name: "a cold start", scenario: pool(varied, between(0, troubleBegins, 4, 0)).with(slowDown(burst(10, 1, 5))), keeps: nothing},
		{name: "a stall of 10 s", scenario: pool(varied, steady(4)).with(stallAt(troubleBegins, 10)), keeps: nothing, isInSample: true},
		{name: "a stall of an asynchronous app", scenario: pool(waitingPage(steady(1), 0.5), steady(50)).with(stallAt(troubleBegins, 30)), keeps: nothing},
		{name: "a deploy", scenario: pool(varied, steady(5.6)).with(deployAt(troubleBegins)), keeps: nothing},
		{name: "a rude client", scenario: pool(lightPage, steady(1)).with(rudeClient(troubleBegins, oneAddress)), keeps: nothing},
		{name: "a rude client with many addresses", scenario: pool(lightPage, steady(1)).with(rudeClient(troubleBegins, netip.Addr{})), keeps: nothing},
		{name: "an outside API takes 8 s in a spike", scenario: pool(waitingPage(inTrouble(0.2, 8), 0.5), inTrouble(10, 30)), keeps: nothing},
		{name: "an outside API slows evenly", scenario: pool(waitingPage(slowsEvenly(8, 20), 0.1), steady(20)), keeps: nothing, isInSample: true},
		{
			name: "type-ahead, mostly cancelled", keeps: nothing,
			scenario: pool(quickPage, steady(4)).with(func(w *world) {
				w.send(uncounted, request{cost: cost{work: 0.05, delay: 0.4}}, 0.28, inTrouble(4, 48))
				w.send("typed", request{cost: cost{work: 0.05, delay: 0.4}}, 10, inTrouble(1, 12))
			}),
		},
		{
			name: "webhooks and streams under overload", keeps: nothing,
			scenario: database(inTrouble(5, 30)).with(func(w *world) {
				w.send("webhooks", request{cost: cost{work: 0.1}}, 10, steady(1))
				w.send("streams", request{cost: cost{delay: 40}}, 45, steady(10))
			}),
		},

		// The accepted costs. In the first case, no figure tells the API from a queue.
		{name: "an outside API slows evenly in a spike", scenario: pool(waitingPage(slowsEvenly(8, 20), 0.1), inTrouble(10, 30)), keeps: 0.6},
		{name: "an outside API takes 30 s", scenario: pool(waitingPage(inTrouble(0.2, 30), 0.5), steady(20)), keeps: 0.9},
		{name: "a spike ends as the limit begins", scenario: pool(mixedPage, burst(20, 4, 16)), keeps: 0.9},
		{
			name: "32 workers and pages of 7 s", keeps: 0.75,
			scenario: scenario{tasks: 1, workers: 32, page: page{html: works(7, 0.2)}.withLongPatience(), rate: inTrouble(16.0/7, 96.0/7)},
		},
	}
	for _, test := range tests {
		if testing.Short() && !test.isInSample {
			continue
		}

		t.Run(test.name, func(t *testing.T) {
			for _, seed := range seeds() {
				without, with := test.play(seed, false), test.play(seed, true)

				for class := range without.served {
					share := with.servedBetween(class, troubleBegins, caseEnds) / without.servedBetween(class, troubleBegins, caseEnds)
					t.Logf("seed %d: %s keep %.2f", seed, class, share)
					if !(share >= test.keeps) { // It is NaN if the case serves nobody.
						t.Errorf("seed %d: want at least %.2f for %s", seed, test.keeps, class)
					}
				}
			}
		})
	}
}

// A canary joins an overloaded task, and gets half of the visitors.
func TestEachVersionServesItsCapacity(t *testing.T) {
	const oldCapacity = 16

	for _, slowness := range []float64{0.5, 1, 8} {
		t.Run(fmt.Sprintf("the canary takes %v times as long", slowness), func(t *testing.T) {
			for _, seed := range seeds() {
				w := newWorld(seed, 1, true)
				w.addTask(4)
				w.after(troubleBegins+60, func() {
					canary := w.addTask(4)
					canary.side = OnTrial
					canary.slowness = steady(slowness)
				})

				var served [sideCount]float64
				w.arrivals(inTrouble(8, 96), func(v visitor) {
					isLate := w.now >= troubleEnds-60 && w.now < troubleEnds
					r := &request{cost: works(0.25, 0.5)(v), isPageLoad: true, client: v.addr}
					r.done = func(ok bool) {
						if ok && isLate {
							served[r.side]++
						}
					}
					v.node.arrive(r)
					w.after(10, r.leave)
				})
				w.runUntil(caseEnds)

				old := served[Established] / 60 / oldCapacity
				canary := served[OnTrial] / 60 / (oldCapacity / slowness)
				t.Logf("seed %d: the old version serves %.2f of its capacity, and the canary %.2f", seed, old, canary)
				if old < 0.9 || canary < 0.8 {
					t.Error("want at least 0.9 and 0.8")
				}
			}
		})
	}
}

// rolledBackAt replaces a task every 15 s by one that is so many times slower, and later every 5 s by a sound one.
func rolledBackAt(at, slowness float64) func(*world) {
	return func(w *world) {
		for i, old := range w.tasks {
			var slow *task
			w.after(troubleBegins+50+15*float64(i), func() {
				old.isReady = false
				slow = w.addTask(4)
				slow.side = OnTrial
				slow.slowness = steady(slowness)
			})

			w.after(at+5*float64(i), func() {
				slow.isReady = false
				w.addTask(4)
			})
		}
	}
}

func TestSiteServesAgainAfterARollback(t *testing.T) {
	const capacity = 15
	site := scenario{tasks: 3, workers: 4, page: page{html: works(0.8, 0)}, rate: between(troubleBegins, caseEnds, 3, 32)}

	tests := []struct {
		name         string
		slowness, at float64
	}{
		{name: "just after the last replica", slowness: 6, at: 145},
		{name: "before the old version's places are forgotten", slowness: 6, at: 160},
		{name: "after that", slowness: 6, at: 190},
		{name: "a release that is only three times slower", slowness: 3, at: 190},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for _, seed := range seeds() {
				w := site.with(rolledBackAt(test.at, test.slowness)).play(seed, true)

				share := w.servedBetween("pages", test.at+10, test.at+70) / 60 / capacity
				t.Logf("seed %d: %.2f of the capacity in the minute after the rollback", seed, share)
				if share < 0.85 {
					t.Errorf("seed %d: want at least 0.85", seed)
				}
			}
		})
	}
}
