package queue

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// site is one task behind a queue, in virtual time.
type site struct {
	t      *testing.T
	places int
	queue  Queue
	task   Task
}

// request reports whether it was served.
func (s *site) request(lane Lane, work time.Duration) bool {
	choose := func() (*Task, bool) {
		if s.task.Taken() >= s.places {
			return nil, true
		}
		return &s.task, true
	}

	place, err := s.queue.Enter(s.t.Context(), Request{Choose: choose, Lane: lane, Arrived: time.Now(), Deadline: time.Now().Add(5 * time.Second)})
	if err != nil {
		return false
	}
	defer place.Free()

	time.Sleep(work)
	return true
}

// fetchAll reports whether all were served.
func (s *site) fetchAll(count int, work time.Duration) bool {
	var requests sync.WaitGroup
	var hasFailed atomic.Bool
	for range count {
		requests.Go(func() {
			if !s.request(LaneSite, work) {
				hasFailed.Store(true)
			}
		})
	}

	requests.Wait()
	return !hasFailed.Load()
}

func TestWaitingLanesShareTimeByWeight(t *testing.T) {
	const span = time.Minute
	work := [laneCount]time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond, 50 * time.Millisecond}
	want := [laneCount]float64{8.0 / 14, 1.0 / 14, 4.0 / 14, 1.0 / 14}

	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, places: 1}
		began := time.Now()

		var served [laneCount]atomic.Int32
		var clients sync.WaitGroup
		for client := range 3 * laneCount {
			lane := Lane(client % laneCount)
			clients.Go(func() {
				for time.Since(began) < span {
					if s.request(lane, work[lane]) {
						served[lane].Add(1)
					}
				}
			})
		}
		clients.Wait()

		for lane := range served {
			share := float64(served[lane].Load()) * work[lane].Seconds() / time.Since(began).Seconds()
			if math.Abs(share-want[lane]) > 0.04 {
				t.Errorf("lane %d had %.2f of the time, want %.2f", lane, share, want[lane])
			}
		}
	})
}

func TestOverloadedSiteServesWholePages(t *testing.T) {
	const (
		span             = time.Minute
		html, asset, api = 300 * time.Millisecond, 2 * time.Millisecond, 100 * time.Millisecond
		page             = html + 20*asset + 3*api
	)
	// Loads and the wanted pages are shares of the capacity.
	tests := []struct {
		name             string
		places           int
		visitors, beside float64
		besideLane       Lane
		want, wantBeside float64
	}{
		{name: "just beyond the capacity", places: 6, visitors: 1.5, want: 0.9},
		{name: "ten times the capacity", places: 6, visitors: 10, want: 0.9},
		{name: "one place", places: 1, visitors: 3, want: 0.9},
		{name: "webhooks", places: 6, visitors: 3, beside: 0.05, besideLane: LaneOther, want: 0.8, wantBeside: 0.95},
		{name: "a crawler", places: 6, visitors: 3, beside: 2, besideLane: LaneReaders, want: 0.55},
		{name: "a flood of POST", places: 6, visitors: 3, beside: 2, besideLane: LaneOther, want: 0.25},
		{name: "polling tabs", places: 6, visitors: 3, beside: 0.5, besideLane: LaneSite, want: 0.35},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &site{t: t, places: test.places}
				random := rand.New(rand.NewPCG(1, 0))
				capacityFor := func(work time.Duration) float64 { return float64(test.places) * span.Seconds() / work.Seconds() }

				var clients sync.WaitGroup
				arrive := func(count float64, visit func()) {
					for range int(count) {
						at := time.Duration(random.Int64N(int64(span)))
						clients.Go(func() {
							time.Sleep(at)
							visit()
						})
					}
				}

				var whole, broken, servedBeside atomic.Int32
				arrive(test.visitors*capacityFor(page), func() {
					switch {
					case !s.request(LaneNavigation, html):
					case s.fetchAll(20, asset) && s.fetchAll(3, api):
						whole.Add(1)
					default:
						broken.Add(1)
					}
				})
				beside := test.beside * capacityFor(html)
				arrive(beside, func() {
					if s.request(test.besideLane, html) {
						servedBeside.Add(1)
					}
				})
				clients.Wait()

				if float64(whole.Load()) < test.want*capacityFor(page) || 9*broken.Load() > whole.Load() {
					t.Errorf("%d whole and %d broken pages, of a capacity of %.0f", whole.Load(), broken.Load(), capacityFor(page))
				}
				if float64(servedBeside.Load()) < test.wantBeside*beside {
					t.Errorf("%d of %.0f other requests were served", servedBeside.Load(), beside)
				}
			})
		})
	}
}
