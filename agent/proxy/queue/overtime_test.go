package queue

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A route's default times.
const (
	queueTimeout   = 5 * time.Second
	scriptOvertime = 10 * time.Second
)

func TestOrderBesideOvertime(t *testing.T) {
	lanes := map[string]Lane{"visitor": LaneNavigation, "webhook": LaneOther, "reader": LaneReaders}
	manyLate := strings.Repeat("late ", maxPasses+1)

	// Each batch lines up behind a request that has the only place. A late script is in overtime when that place is freed.
	tests := []struct {
		name    string
		batches []string
		want    string
	}{
		{"without overtime the oldest goes first", []string{"script form script"}, "script form script"},
		{"overtime comes last in its lane", []string{"late script form"}, "script form late"},
		{"it precedes a new visitor", []string{"late visitor"}, "late visitor"},
		{"it does not precede a webhook", []string{"late webhook"}, "webhook late"},
		{"nor a client that reads", []string{"late reader"}, "reader late"},
		{"it earns one pass", []string{"late", "script form form"}, "late form script form"},
		{"a form at the front needs no pass", []string{"late", "form script form"}, "late form form script"},
		{
			"passes are not saved up without end",
			[]string{manyLate, "script " + strings.Repeat("form ", maxPasses+1)},
			manyLate + strings.Repeat("form ", maxPasses) + "script form",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var q Queue
				var task Task
				var served []string

				for _, batch := range test.batches {
					// It uses up the turn of the other lanes, so the site's lane is next.
					first := onePlace(&task, time.Now())
					first.Lane = LaneOther
					place, _ := q.Enter(t.Context(), first)

					for name := range strings.FieldsSeq(batch) {
						request := onePlace(&task, time.Now())
						request.Lane = lanes[name]
						if name == "script" || name == "late" {
							request.Overtime = time.Hour
						}
						if name != "late" {
							request.Deadline = time.Now().Add(time.Hour)
						}

						go func() {
							place, _ := q.Enter(t.Context(), request)
							served = append(served, name)
							place.Free()
						}()
						synctest.Wait()
					}

					time.Sleep(2 * time.Second)
					place.Free()
					synctest.Wait()
				}

				if !slices.Equal(served, strings.Fields(test.want)) {
					t.Errorf("served in the order %v, want %s", served, test.want)
				}
			})
		})
	}
}

func TestEndOfOvertime(t *testing.T) {
	tests := []struct {
		name            string
		lateAhead       int
		overtime, after time.Duration
	}{
		{name: "a script", overtime: 2 * time.Second, after: 3 * time.Second},
		{name: "a script beside full overtime", lateAhead: MaxWaiting, overtime: 2 * time.Second, after: time.Second},
		{name: "a form beside full overtime", lateAhead: MaxWaiting, after: time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var q Queue
				var task Task
				late := onePlace(&task, time.Now())
				late.Overtime = time.Hour
				for range 1 + test.lateAhead {
					go func() { _, _ = q.Enter(t.Context(), late) }()
				}
				time.Sleep(2 * time.Second)

				last := onePlace(&task, time.Now())
				last.Overtime = test.overtime
				_, err := q.Enter(t.Context(), last)
				if took := time.Since(last.Arrived); !errors.Is(err, ErrTimeout) || took != test.after {
					t.Errorf("got %v after %v, want a timeout after %v", err, took, test.after)
				}
			})
		})
	}
}

// The times of the simulated site.
const (
	overloadSpan = 5 * time.Minute
	htmlWork     = time.Second
	apiWork      = htmlWork / 3
	patience     = 10 * time.Second // of all clients but scripts
)

// overloadMix is the traffic of one task, whose every node has a place for each worker. Loads are shares of the capacity.
type overloadMix struct {
	nodes, workers int

	visitors float64 // load the HTML, then 20 quick scripts at once, then three API calls

	assets    float64 // scripts that open tabs load
	assetWork time.Duration
	burst     int // of them at once

	calls   float64 // forms and API calls of the site
	clients float64 // API calls in the lane of webhooks and mobile apps
}

// overloadResult has what was served, as shares of the capacity.
type overloadResult struct{ pages, calls, clients float64 }

// simulatedNode is one queue before the workers that all nodes share.
type simulatedNode struct {
	queue   Queue
	task    Task
	workers chan struct{}
}

// request reports whether it was served before its client left. The app works it off either way.
func (n *simulatedNode) request(ctx context.Context, lane Lane, work, overtime time.Duration) bool {
	choose := func() (*Task, bool) {
		if n.task.Taken() >= cap(n.workers) {
			return nil, true
		}
		return &n.task, true
	}

	now := time.Now()
	place, err := n.queue.Enter(ctx, Request{Choose: choose, Lane: lane, Arrived: now, Deadline: now.Add(queueTimeout), Overtime: overtime})
	if err != nil {
		return false
	}
	defer place.Free()

	n.workers <- struct{}{}
	time.Sleep(work)
	<-n.workers

	time.Sleep(time.Millisecond) // the way back, in which another node's request takes the worker
	return ctx.Err() == nil
}

func (n *simulatedNode) requestImpatiently(ctx context.Context, lane Lane, work time.Duration) bool {
	ctx, leave := context.WithTimeout(ctx, patience)
	defer leave()
	return n.request(ctx, lane, work, 0)
}

// allSucceed makes some requests at once.
func allSucceed(count int, request func() bool) bool {
	var requests sync.WaitGroup
	var hasFailed atomic.Bool
	for range count {
		requests.Go(func() {
			if !request() {
				hasFailed.Store(true)
			}
		})
	}

	requests.Wait()
	return !hasFailed.Load()
}

// play has the same arrivals each time. An overtime of 0 is a route with an explicit queue-timeout.
func (m overloadMix) play(ctx context.Context, overtime time.Duration) overloadResult {
	workers := make(chan struct{}, m.workers)
	nodes := make([]simulatedNode, m.nodes)
	for i := range nodes {
		nodes[i].workers = workers
	}

	random := rand.New(rand.NewPCG(1, 0))
	var mu sync.Mutex
	var clients sync.WaitGroup
	arrive := func(load float64, work time.Duration, served *float64, visit func(*simulatedNode) bool) {
		share := work.Seconds() / overloadSpan.Seconds() / float64(m.workers)
		for turn := 0; float64(turn)*share < load; turn++ {
			at := time.Duration(random.Int64N(int64(overloadSpan)))
			clients.Go(func() {
				time.Sleep(at)
				if visit(&nodes[turn%m.nodes]) {
					mu.Lock()
					defer mu.Unlock()
					*served += share
				}
			})
		}
	}

	var result overloadResult
	arrive(m.visitors, htmlWork+3*apiWork, &result.pages, func(n *simulatedNode) bool {
		if !n.requestImpatiently(ctx, LaneNavigation, htmlWork) {
			return false
		}
		hasScripts := allSucceed(20, func() bool { return n.request(ctx, LaneSite, time.Millisecond, overtime) })
		hasData := allSucceed(3, func() bool { return n.requestImpatiently(ctx, LaneSite, apiWork) })
		return hasScripts && hasData
	})
	arrive(m.assets, time.Duration(m.burst)*m.assetWork, new(float64), func(n *simulatedNode) bool {
		return allSucceed(m.burst, func() bool { return n.request(ctx, LaneSite, m.assetWork, overtime) })
	})
	arrive(m.calls, apiWork, &result.calls, func(n *simulatedNode) bool { return n.requestImpatiently(ctx, LaneSite, apiWork) })
	arrive(m.clients, apiWork, &result.clients, func(n *simulatedNode) bool { return n.requestImpatiently(ctx, LaneOther, apiWork) })

	clients.Wait()
	return result
}

func TestOvertimeSavesPagesAndCostsOthersNothing(t *testing.T) {
	// Any change of the order moves some requests across their deadline, in both directions.
	const tolerance = 0.97

	tests := []struct {
		name      string
		mix       overloadMix
		wantPages float64
	}{
		{name: "pages through three nodes", mix: overloadMix{nodes: 3, workers: 2, visitors: 3}, wantPages: 0.9},
		{name: "pages beside webhooks", mix: overloadMix{nodes: 3, workers: 2, visitors: 3, clients: 0.05}, wantPages: 0.8},
		{name: "pages beside tabs that poll", mix: overloadMix{nodes: 1, workers: 2, visitors: 3, calls: 0.85}, wantPages: 0.08},

		{name: "assets just fill the app", mix: overloadMix{nodes: 1, workers: 4, assets: 1, assetWork: time.Second, burst: 1, calls: 0.1}},
		{name: "assets at 1.5 times", mix: overloadMix{nodes: 1, workers: 4, assets: 1.5, assetWork: time.Second, burst: 1, calls: 0.1}},
		{name: "assets at 3 times", mix: overloadMix{nodes: 3, workers: 4, assets: 3, assetWork: time.Second, burst: 1, calls: 0.1}},
		{name: "bursts of assets", mix: overloadMix{nodes: 1, workers: 4, assets: 1, assetWork: time.Second, burst: 20, calls: 0.1}},
		{name: "bursts at 3 times", mix: overloadMix{nodes: 3, workers: 4, assets: 3, assetWork: time.Second, burst: 20, calls: 0.1}},
		{name: "bursts at one worker", mix: overloadMix{nodes: 1, workers: 1, assets: 3, assetWork: time.Second, burst: 20, calls: 0.3}},
		{name: "assets of 3 s", mix: overloadMix{nodes: 3, workers: 4, assets: 1.5, assetWork: 3 * time.Second, burst: 8, calls: 0.1}},
		{name: "bursts beside API clients", mix: overloadMix{nodes: 3, workers: 4, assets: 0.7, assetWork: time.Second, burst: 20, clients: 0.6}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				without := test.mix.play(t.Context(), 0)
				with := test.mix.play(t.Context(), scriptOvertime)
				t.Logf("pages, calls and clients get %.3f with overtime, and %.3f without", with, without)

				if with.pages < test.wantPages {
					t.Errorf("too few pages are whole, want %.2f", test.wantPages)
				}
				if with.calls < tolerance*without.calls || with.clients < tolerance*without.clients {
					t.Error("overtime is at the cost of other requests")
				}
			})
		})
	}
}
