package demand

import (
	"math"
	"testing"

	"skein/manager/api/route"
)

func lane(arrivals, unplaced, completed, millisEach uint64) route.LaneCounters {
	return route.LaneCounters{Arrivals: arrivals, Unplaced: unplaced, Completed: completed, TaskMicros: completed * millisEach * 1000}
}

func total(site, navigations route.LaneCounters) route.Counters {
	c := route.Counters{Lanes: route.Lanes{route.LaneSite: site, route.LaneNavigation: navigations}}
	for _, l := range []route.LaneCounters{site, navigations} {
		c = c.Add(route.Counters{LimitedArrivals: l.Arrivals, Shed: l.Unplaced, Requests: l.Completed, Completed: l.Completed, TaskMicros: l.TaskMicros})
	}
	return c
}

func TestEstimate(t *testing.T) {
	assets := lane(200, 0, 200, 25) // of ten pages

	for _, c := range []struct {
		name              string
		site, navigations route.LaneCounters
		queued            int
		want              Estimate
	}{
		{name: "no requests"},
		{name: "all are served", site: assets, navigations: lane(10, 0, 10, 500), want: Estimate{Work: 10}},
		{name: "two thirds are shed", site: assets, navigations: lane(30, 20, 10, 500), want: Estimate{Work: 30, Unsent: 400}},
		{name: "two thirds wait", site: assets, navigations: lane(30, 0, 10, 500), queued: 20, want: Estimate{Work: 30, Unsent: 400}},
		{name: "navigations are still at the task", site: assets, navigations: lane(6, 0, 1, 500), want: Estimate{Work: 8}},
		{name: "only polling tabs wait", site: assets, navigations: lane(2, 0, 1, 500), queued: 50, want: Estimate{Work: 6}},
		{name: "polling is no part of a page", site: lane(4000, 0, 4000, 25), navigations: lane(4, 3, 1, 500), want: Estimate{Work: 114, Unsent: 480}},
		{name: "the factor is bounded", site: assets, navigations: lane(1000, 990, 10, 500), want: Estimate{Work: 550, Unsent: 1800}},
		{name: "no navigation was served", site: assets, navigations: lane(40, 40, 0, 0), want: Estimate{Work: 6}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := Of(total(c.site, c.navigations), c.queued)

			isClose := math.Abs(got.Work-c.want.Work)+math.Abs(got.Unsent-c.want.Unsent) < 1e-6
			if !isClose {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestLoss(t *testing.T) {
	for _, c := range []struct {
		name              string
		site, navigations route.LaneCounters
		want              Loss
	}{
		{"a third of the visitors", lane(460, 0, 460, 1), lane(30, 10, 20, 1), Loss{10, 30, "page loads"}},
		{"too few visitors to tell", lane(460, 0, 460, 1), lane(2, 1, 1, 1), Loss{1, 462, "requests"}},
		{"mostly API calls", lane(400, 300, 100, 1), lane(30, 10, 20, 1), Loss{310, 430, "requests"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := LossOf(total(c.site, c.navigations), 5); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}
