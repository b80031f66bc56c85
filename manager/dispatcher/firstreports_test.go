package dispatcher_test

import (
	"testing"
	"time"

	"skein/manager/api"
)

func TestScaleUpUnderANewLeader(t *testing.T) {
	type step = func(*rollout)
	elect := func(r *rollout) {
		r.cancel()
		r.l.elect()
		r.assigned = nil
		r.peer = r.l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})
	}
	place := func(r *rollout) { r.l.apply(r.creation()) }
	siblingListens := func(r *rollout) {
		batch := &api.ListenerBatch{Tasks: []*api.TaskListeners{{TaskId: r.tasks[0], UndeclaredPorts: []uint32{9000}}}}
		r.send(&api.AgentMessage{Kind: &api.AgentMessage_Listeners{Listeners: batch}})
	}
	nobodyListens := func(r *rollout) {
		r.send(&api.AgentMessage{Kind: &api.AgentMessage_Listeners{Listeners: &api.ListenerBatch{}}})
	}
	settle := func(*rollout) { time.Sleep(100 * time.Millisecond) }
	second := (*rollout).passSecond

	const heldBack, waits, starts = "is held back", "waits", "does not wait"
	for _, tt := range []struct {
		name  string
		steps []step
		want  string
	}{
		{name: "no report has come", steps: []step{elect, place}, want: heldBack},
		{name: "the sibling listens", steps: []step{elect, place, settle, siblingListens}, want: waits},
		{name: "the sibling is a worker", steps: []step{elect, place, settle, nobodyListens}, want: starts},
		{name: "no report comes in time", steps: []step{elect, place, second, second, second, second, second}, want: starts},
		{name: "the former leader has placed it", steps: []step{place, elect}, want: starts},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 1)
				defer func() { r.cancel() }()
				for _, happen := range tt.steps {
					happen(r)
				}
				r.passSecond()

				got := starts
				switch {
				case r.assigned == nil:
					got = heldBack
				case r.assigned.AwaitsListener:
					got = waits
				}
				if got != tt.want {
					l.t.Errorf("the new task %s, want that it %s", got, tt.want)
				}
			})
		})
	}
}
