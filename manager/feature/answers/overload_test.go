package answers

import (
	"testing"
	"time"

	"skein/manager/api/route"
)

// completing returns the counts of one second.
func completing(count uint64, each time.Duration, shed uint64) route.Counters {
	return route.Counters{Requests: count, Completed: count, TaskMicros: count * uint64(each.Microseconds()), Shed: shed}
}

func TestWhenShedRequestsAreErrors(t *testing.T) {
	const usual = 100 * time.Millisecond

	idle := completing(5, usual, 0)
	overloaded := completing(20, usual, 40)
	slow := completing(2, 10*usual, 58)
	hung := route.Counters{Shed: 60}

	tests := []struct {
		name         string
		old, next    route.Counters // in each second
		earlier      route.Counters // of the whole service
		seconds      int
		isAlone      bool
		wasCollapsed bool
		want         bool
	}{
		{name: "both are overloaded", old: overloaded, next: overloaded, seconds: 30},
		{name: "overloaded by its share", old: idle, next: overloaded, seconds: 30},
		{name: "full, with more places than workers", old: idle, next: completing(20, 10*usual, 40), seconds: 30},
		{name: "hangs", old: overloaded, next: hung, seconds: 6, want: true},
		{name: "hangs, and clients leave first", old: idle, next: route.Counters{LeftQueue: 5}, seconds: 6, want: true},
		{name: "hangs alone", next: hung, isAlone: true, seconds: 6, want: true},
		{name: "pauses", old: overloaded, next: hung, seconds: 5},
		{name: "both hang", old: hung, next: hung, seconds: 30},
		{name: "requests always take long", earlier: completing(10, 20*time.Second, 0), next: hung, seconds: 30},
		{name: "works off a collapse", next: hung, isAlone: true, wasCollapsed: true, seconds: 30},
		{name: "ten times slower", old: overloaded, next: slow, seconds: 15, want: true},
		{name: "a cold start", old: overloaded, next: slow, seconds: 10},
		{name: "both are slow", old: slow, next: slow, seconds: 30},
		{name: "slow alone", next: slow, isAlone: true, seconds: 30},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			old := Version{Revisions: []uint64{1}, Tasks: 1}
			next := Version{Revisions: []uint64{2}, Tasks: 1}
			if test.isAlone {
				old = Version{}
			}

			series := Series{overload: overload{wasCollapsed: test.wasCollapsed}}
			traffic := route.Traffic{Total: test.earlier, Revisions: map[uint64]route.Counters{}}
			for second := range test.seconds + 1 {
				series.Read(traffic, old, next, time.Unix(int64(second), 0))
				traffic.Revisions[1] = traffic.Revisions[1].Add(test.old)
				traffic.Revisions[2] = traffic.Revisions[2].Add(test.next)
			}

			total := series.Samples.sum()
			if got := hasFailures(total.New); got != test.want {
				t.Errorf("the new version has errors: %v, want %v", got, test.want)
			}
			if hasFailures(total.Old) {
				t.Error("the old version has errors")
			}
		})
	}
}

func TestAssetsDoNotHideTheVisitorsThatASlowVersionRefuses(t *testing.T) {
	pages := func(served uint64, each time.Duration, refused uint64) route.Counters {
		c := completing(24*served, each, refused)
		c.Lanes[route.LaneNavigation] = route.LaneCounters{Arrivals: served + refused, Unplaced: refused, Completed: served, TaskMicros: c.TaskMicros / 2}
		c.Lanes[route.LaneSite] = route.LaneCounters{Arrivals: 23 * served, Completed: 23 * served, TaskMicros: c.TaskMicros / 2}
		return c
	}
	old := pages(4, 10*time.Millisecond, 0)
	next := pages(2, 100*time.Millisecond, 2)

	var queue overload
	var traffic route.Traffic
	var judged Sample
	for second := range int64(20) {
		traffic.Total = traffic.Total.Add(old).Add(next)
		judged = queue.judge(Sample{At: time.Unix(second, 0), Old: old, New: next}, traffic, Version{Tasks: 1}, Version{Tasks: 1})
	}

	if 2*judged.New.Errors != judged.New.Requests {
		t.Errorf("%d of %d requests failed, want half", judged.New.Errors, judged.New.Requests)
	}
}
