package apps

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
)

// underLearnedLimit returns a period in which 150 page loads arrive, and some reach a task. Each that is served has 13 assets.
func underLearnedLimit(served, gaveUp uint64, atTask time.Duration) (c route.Counters) {
	const arrivals = 150

	for range 14 * served {
		c.Observe(200, atTask, false)
	}
	for range gaveUp {
		c.Observe(route.ClientGone, 10*time.Second, false)
	}

	c.Shed = arrivals - served - gaveUp
	c.Completed = served
	c.TaskMicros = served * uint64(atTask.Microseconds())
	c.Arrivals = arrivals + 13*served
	c.LimitedArrivals = c.Arrivals
	c.Lanes[route.LaneSite] = route.LaneCounters{Arrivals: 13 * served}
	c.Lanes[route.LaneNavigation] = route.LaneCounters{Arrivals: arrivals, Unplaced: c.Shed, Completed: served, TaskMicros: c.TaskMicros}
	return c
}

func TestOverloadUnderALearnedLimitIsOneReason(t *testing.T) {
	steered := underLearnedLimit(50, 0, 2500*time.Millisecond)
	backlog := underLearnedLimit(0, 20, 0)
	backlogEnds := underLearnedLimit(5, 0, 3*time.Second)
	tooLate := backlog.Add(route.Counters{Completed: 20, TaskMicros: 20 * 30e6})

	for _, test := range []struct {
		name     string
		periods  []route.Counters // the oldest first
		code     health.Code
		state    health.State
		replicas string
	}{
		{name: "steady", periods: []route.Counters{steered, steered}, code: health.Overloaded, state: health.Degraded, replicas: "about 8 replicas"},
		{name: "the backlog has just ended", periods: []route.Counters{backlog, backlogEnds}, code: health.Overloaded, state: health.Degraded},
		{name: "all responses come too late", periods: []route.Counters{tooLate, tooLate}, code: health.Overloaded, state: health.Down},
		{name: "nothing is completed yet", periods: []route.Counters{backlog, backlog}, code: health.Hangs, state: health.Down},
		{name: "nothing is ever completed", periods: []route.Counters{backlog, backlog, backlog, backlog}, code: health.Hangs, state: health.Down},
	} {
		t.Run(test.name, func(t *testing.T) {
			now := time.Unix(1e9, 0)
			all := sites{began: now}

			var total route.Counters
			for _, counted := range test.periods {
				all.readings = append([]reading{{at: now, counted: map[string]route.Counters{"web": total}}}, all.readings...)
				total = total.Add(counted)
				now = now.Add(readEvery)
			}
			all.byID = map[string]site{"web": {symptom: answers.SymptomOf(total), badTests: testsToConfirm}}

			spec := &swarm.ServiceSpec{Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{}}}
			v := newVerdict(&store.Service{ServiceRecord: &api.ServiceRecord{Id: "web"}, Spec: spec}, now)
			v.Running = 2
			all.judge(v, total, change{})

			if len(v.Reasons) != 1 || v.Reasons[0].Code != test.code || v.State != test.state {
				t.Fatalf("it is %s for %+v, want %s for %s", v.State, v.Reasons, test.state, test.code)
			}
			text := v.Reasons[0].Text
			if !strings.Contains(text, test.replicas) || test.replicas == "" && strings.Contains(text, "replicas") {
				t.Errorf("got %q, want the replicas %q", text, test.replicas)
			}
		})
	}
}
