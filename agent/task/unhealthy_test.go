package task_test

import (
	"strings"
	"testing"
	"time"

	"skein/agent/task"
	"skein/agent/task/tasktest"
	"skein/manager/api"
	"skein/runtime/reason"
)

func orderedAssignment(order api.UnhealthyOrder) []*api.Assignment {
	a := assign("t1", api.TaskRunning)
	a.Monitors = []int64{int64(5 * time.Second)}
	a.IfUnhealthy = order
	return []*api.Assignment{a}
}

func ordered(order api.UnhealthyOrder) func(*node) {
	return func(n *node) { n.m.Update(orderedAssignment(order), nil, nil) }
}

func probed(state reason.Check) func(*node) {
	return func(n *node) {
		change := task.CheckChange{State: state, Code: reason.Unhealthy, Text: "no cache", Interval: 5 * time.Second, AllRetries: 15 * time.Second}
		if err := n.exec.SetCheck("t1", change); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestWhenAnUnhealthyTaskIsEnded(t *testing.T) {
	var (
		passes    = probed(reason.CheckPassing)
		fails     = probed(reason.CheckFailing)
		unhealthy = probed(reason.CheckUnhealthy)
		keep      = ordered(api.UnhealthyOrder_KEEP_SERVING)
		end       = ordered(api.UnhealthyOrder_END_UNLESS_WELL)
		atOnce    = ordered(api.UnhealthyOrder_END_AT_ONCE)
	)
	noLeader := func(n *node) { n.m.Connected(false) }
	newLeader := func(n *node) { n.m.Connected(true) }
	restart := func(n *node) {
		n.halt()
		fails(n) // a new daemon counts the retries from the start
		n.boot()
		n.m.Set(task.Set{Assignments: orderedAssignment(api.UnhealthyOrder_KEEP_SERVING), Known: map[string]*api.TaskReport{"t1": n.lastOf("t1")}})
	}
	type bySecond = map[int]func(*node)
	for _, tt := range []struct {
		name     string
		events   bySecond
		stopAt   string
		reported reason.Check // in the end
	}{
		{"one failed probe", bySecond{20: fails}, "", reason.CheckFailing},
		{"alone", bySecond{20: fails, 30: unhealthy, 31: end}, "+31s", ""},
		{"without retries, siblings get an interval", bySecond{20: unhealthy, 21: end}, "+27s", ""},
		{"and they fail too", bySecond{20: unhealthy, 21: end, 25: keep}, "", reason.CheckUnhealthy},
		{"it recovers after the others", bySecond{20: unhealthy, 21: keep, 40: end, 50: passes}, "", reason.CheckPassing},
		{"only the others recover", bySecond{20: unhealthy, 21: keep, 40: end}, "+57s", ""},
		{"the only replica", bySecond{20: unhealthy, 21: atOnce}, "+21s", ""},
		{"older managers", bySecond{10: atOnce, 20: unhealthy}, "+20s", ""},
		{"older managers hear of no probe", bySecond{10: atOnce, 20: fails}, "", reason.CheckPassing},
		{"within the monitor time", bySecond{3: unhealthy}, "+3s", ""},
		{"the leader is silent", bySecond{20: unhealthy}, "", reason.CheckUnhealthy},
		{"the leader cannot take its order back", bySecond{20: unhealthy, 21: end, 22: noLeader}, "", reason.CheckUnhealthy},
		{"a new leader hears the others first", bySecond{10: noLeader, 20: unhealthy, 40: newLeader, 41: end}, "+50s", ""},
		{"a restart of the daemon heals nothing", bySecond{20: unhealthy, 21: keep, 30: restart}, "", reason.CheckUnhealthy},
		{"a probe after the restart does", bySecond{20: unhealthy, 21: keep, 30: restart, 35: passes}, "", reason.CheckPassing},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNode(t, nil)
				defer n.halt()
				n.m.Connected(true)
				n.m.Set(task.Set{Assignments: orderedAssignment(api.UnhealthyOrder_ASK_LEADER)})
				for second := range 300 {
					if event := tt.events[second]; event != nil {
						event(n)
					}
					time.Sleep(time.Second)
				}
				stopAt := ""
				for _, event := range n.exec.Events() {
					if at, stopped := strings.CutSuffix(event, " stop t1"); stopped {
						stopAt = at
					}
				}
				last := n.lastOf("t1")
				if stopAt != tt.stopAt || last.Why().Check != tt.reported {
					t.Errorf("stopped at %q, want %q; last report %v, want the check %q", stopAt, tt.stopAt, last, tt.reported)
				}
				if stopAt != "" && (last.Why().Code != reason.Unhealthy || last.Cause() != reason.ByApp) {
					t.Errorf("its end is not blamed on the app's health check: %v", last)
				}
			})
		})
	}
}

func TestAFailingCheckKeepsTheRestOfTheReport(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNode(t, func(*api.Assignment) tasktest.Script { return tasktest.Script{Note: "no port listens"} })
		defer n.halt()
		n.m.Set(task.Set{Assignments: orderedAssignment(api.UnhealthyOrder_ASK_LEADER)})
		time.Sleep(time.Minute)
		started := n.lastOf("t1").Time
		for _, state := range []reason.Check{reason.CheckUnhealthy, reason.CheckPassing} {
			probed(state)(n)
			time.Sleep(time.Second)
			if r := n.lastOf("t1"); r.Time != started || r.Why() != (reason.Reason{Code: reason.NotListening, Check: state}) {
				t.Errorf("with the check %q: %v", state, r)
			}
		}
	})
}
