package demand

import (
	"testing"

	"skein/manager/api/route"
)

func TestLimitOf(t *testing.T) {
	for _, c := range []struct {
		name               string
		maxConcurrency     string
		hasLimitedArrivals bool
		want               Limit
	}{
		{name: "no setting", want: NoLimit},
		{name: "no setting, and a proxy limits", hasLimitedArrivals: true, want: Learned},
		{name: "turned off", maxConcurrency: "0", want: NoLimit},
		{name: "written, and idle", maxConcurrency: "4", want: Written},
		{name: "written, and busy", maxConcurrency: "4", hasLimitedArrivals: true, want: Written},
	} {
		t.Run(c.name, func(t *testing.T) {
			labels := map[string]string{route.Label: "a.test:80"}
			if c.maxConcurrency != "" {
				labels[route.Label+".max-concurrency"] = c.maxConcurrency
			}

			if got := LimitOf(labels, c.hasLimitedArrivals); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestDemandUnderALearnedLimit(t *testing.T) {
	assets := lane(130, 0, 130, 2000) // of ten pages
	twoThirdsShed := lane(30, 20, 10, 2000)

	for _, c := range []struct {
		name                     string
		site, navigations, other route.LaneCounters
		unsent, multiple         float64
		hasDrained               bool
	}{
		{name: "all are served", site: assets, navigations: lane(10, 0, 10, 2000), multiple: 1, hasDrained: true},
		{name: "two thirds are shed", site: assets, navigations: twoThirdsShed, unsent: 260, multiple: 3, hasDrained: true},
		{name: "beside long polls", site: assets, navigations: twoThirdsShed, other: lane(20, 0, 20, 30_000), unsent: 260, multiple: 2.75, hasDrained: true},
		{name: "the queue shrinks", site: assets, navigations: lane(5, 0, 10, 2000), multiple: 0.5, hasDrained: true},
		{name: "behind the backlog", navigations: lane(300, 290, 0, 0)},
		{name: "the backlog ends", navigations: lane(300, 290, 6, 20_000), multiple: maxFactor},
	} {
		t.Run(c.name, func(t *testing.T) {
			counted := route.Counters{
				Completed:  c.navigations.Completed,
				TaskMicros: c.navigations.TaskMicros,
				Lanes:      route.Lanes{route.LaneSite: c.site, route.LaneNavigation: c.navigations, route.LaneOther: c.other},
			}

			if got := UnsentUnderLearnedLimit(counted, 0); got != c.unsent {
				t.Errorf("%v requests were not sent, want %v", got, c.unsent)
			}
			if got := MultipleUnderLearnedLimit(counted); got != c.multiple {
				t.Errorf("the multiple is %v, want %v", got, c.multiple)
			}
			if got := HasDrained(counted); got != c.hasDrained {
				t.Errorf("it has drained: %v, want %v", got, c.hasDrained)
			}
		})
	}
}
