package apps

import (
	"strings"
	"testing"

	"skein/manager/api/health"
)

func TestLinesUnderAService(t *testing.T) {
	const name = "kanboard_web"
	noNode := &health.Update{Wanted: 3, Wait: health.WaitsForNode, Detail: "waiting: no suitable node"}
	delay := &health.Update{UpToDate: 1, Wanted: 3, Wait: health.WaitsForDelay, Detail: "waiting for update_config.delay"}
	start := &health.Update{Wanted: 3, Wait: health.WaitsForStart, Detail: "waiting for a new task to be ready"}
	fewTasks := []health.Reason{{Code: health.FewTasks, Text: "no suitable node; 2 of 3 tasks are running"}}

	for _, tt := range []struct {
		name    string
		service health.Service
		stuckOn string
		want    string // "": the service gets no line
	}{
		{name: "at rest, or an older manager"},
		{name: "waiting", service: health.Service{Update: noNode}, want: "update: 0 of 3 tasks have the new version; waiting: no suitable node"},
		{name: "paused", service: health.Service{Update: &health.Update{Paused: true, Wanted: 3}}, want: "paused update: 0 of 3 tasks have the new version"},
		{name: "rollback", service: health.Service{Update: &health.Update{Rollback: true, UpToDate: 2, Wanted: 3}},
			want: "rollback: 2 of 3 tasks have the earlier version"},
		{name: "a reason names the wait", service: health.Service{Update: noNode, Reasons: fewTasks}, want: "update: 0 of 3 tasks have the new version"},
		{name: "a reason is about something else", service: health.Service{Update: delay, Reasons: fewTasks},
			want: "update: 1 of 3 tasks have the new version; waiting for update_config.delay"},
		{name: "the deploy is stuck on it", service: health.Service{Update: noNode}, stuckOn: name},
		{name: "the deploy is stuck on another", service: health.Service{Update: noNode}, stuckOn: "kanboard_db",
			want: "update: 0 of 3 tasks have the new version; waiting: no suitable node"},
		{name: "a container's text is escaped", service: health.Service{Update: &health.Update{Wanted: 1, Detail: "a\x1bb"}},
			want: `update: 0 of 1 tasks have the new version; a\x1bb`},
		{name: "a wait for a stop", service: health.Service{StopWait: &health.StopWait{Text: "it waits"}}, want: "it waits"},
		{name: "start-first would end it", service: health.Service{StopWait: &health.StopWait{Text: "it waits", StartFirstHelps: true}},
			want: "it waits\n  If old and new tasks may run side by side, set update_config.order: start-first.\n  See: skein why " + name},
		{name: "an update's wait for a stop is said once", service: health.Service{Update: start, StopWait: &health.StopWait{Text: "it waits"}},
			want: "update: 0 of 3 tasks have the new version\n\n" + name + ": it waits"},
		{name: "closed ports", service: health.Service{ClosedPorts: &health.ClosedPorts{Text: "it refuses", Fix: "Correct it."}},
			want: "it refuses\n  Correct it. See: skein why " + name},
	} {
		for view, args := range map[string][]string{"all apps": nil, "its app": {"kanboard"}, "itself": {name}, "another app": {"shop"}} {
			t.Run(tt.name+", "+view, func(t *testing.T) {
				r := readRecording(t)
				r.Apps[0].Deploy.StuckService = tt.stuckOn
				web := &r.Apps[0].Services[1]
				web.Update, web.ClosedPorts, web.Reasons = tt.service.Update, tt.service.ClosedPorts, tt.service.Reasons
				web.StopWait = tt.service.StopWait

				_, stdout := r.status(t, args)

				switch {
				case tt.want == "" || view == "another app":
					if strings.Contains(stdout, "\n"+name+": ") {
						t.Errorf("want no line for the service in:\n%s", stdout)
					}
				case !strings.Contains(stdout, "\n"+name+": "+tt.want+"\n"):
					t.Errorf("want %q in:\n%s", tt.want, stdout)
				}
			})
		}
	}
}
