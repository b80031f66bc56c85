package orchestrator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

// Each case has the commands of TestScripts, and "passing|failing|unhealthy SLOT..." for the oldest running task of these slots.
// It wants the tasks that are meant to run, with the order for each unhealthy one, or "new" for one that does not run yet.
func TestUnhealthyReplicas(t *testing.T) {
	const (
		stopFirst  = "replicas=3"
		startFirst = "replicas=3 u.order=start-first"
		all        = "unhealthy 1 2 3; "
	)
	for _, tt := range []struct{ name, spec, commands, want string }{
		{"one of three", startFirst, "unhealthy 2", "1#1, 2#1 end, 3#1"},
		{"one of two", "replicas=2", "unhealthy 2", "1#1, 2#1 end"},
		{"the only one", "replicas=1 u.order=start-first", "unhealthy 1", "1#1 now"},
		{"the others have no node", "replicas=3 maxpernode=1 constraint=node.id==a", "unhealthy 1", "1#1 now, 2#1 new, 3#1 new"},
		{"out of phase", startFirst, "failing 1 3; unhealthy 2", "1#1, 2#1 keep, 2#2 new, 3#1"},
		{"one trial, under any leader", startFirst, all + "leader; advance 1h", "1#1 keep, 1#2 new, 2#1 keep, 3#1 keep"},
		{"a failed trial is repeated in its slot", startFirst, all + "status web.1 failed; advance 1m", "1#1 keep, 1#3 new, 2#1 keep, 3#1 keep"},
		{"until the restart policy ends it", startFirst + " attempts=1", all + "status web.1 failed; advance 1m; status web.1 failed; advance 1h", "1#1 keep, 2#1 keep, 3#1 keep"},
		{"a healthy trial lets the next begin", startFirst, all + "agents", "1#2, 2#1 keep, 2#2 new, 3#1 keep"},
		{"a minority is left", startFirst, all + "agents; agents", "1#2, 2#2, 3#1 end"},
		{"tasks that recover stay", startFirst, all + "passing 1 2 3; advance 1m agents", "1#1, 2#1, 3#1"},
		{"a second outage", startFirst, all + "passing 3 2 1; agents; " + all, "1#1 keep, 1#3 new, 2#1 keep, 3#1 keep"},
		{"no room beside it", startFirst + " maxpernode=1", all, "1#1 end, 1#2 new, 2#1 keep, 3#1 keep"},
		{"then in its place", startFirst + " maxpernode=1", all + "status web.1#1 failed; advance 1m", "1#2 new, 2#1 keep, 3#1 keep"},
		{"stop-first ends the first to give up", stopFirst, "unhealthy 3 1 2", "1#1 keep, 2#1 keep, 3#1 end"},
		{"and no other", stopFirst, all + "status web.1 failed; advance 1m; status web.1 failed; leader", "1#3 new, 2#1 keep, 3#1 keep"},
		{"not even the last of two", "replicas=2", "unhealthy 1 2; status web.1 failed", "1#2 new, 2#1 keep"},
		{"nor if the trial finds no node", stopFirst, all + "node a pause; node b pause; node c pause; status web.1 failed", "1#2 new, 2#1 keep, 3#1 keep"},
		{"a volume has one writer", startFirst + " volume=data-{{.Task.Slot}}", all, "1#1 end, 2#1 keep, 3#1 keep"},
		{"nothing would replace it", stopFirst + " restart=none", all, "1#1 keep, 2#1 keep, 3#1 keep"},
		{"a slot that was given up long ago", "replicas=2 restart=none", "status web.1 failed; advance 1h; unhealthy 2", "2#1 now"},
		{"global", "global u.order=start-first", "unhealthy a b c; agents", "a#2, b#1 keep, b#2 new, c#1 keep"},
		{"a new version is not kept", startFirst + " u.parallelism=0 u.monitor=30s", "service web image=v2; agents; advance 5s; agents; " + all, "1#2 now, 2#2 now, 3#2 now"},
		{"an update replaces kept tasks", startFirst, all + "service web image=v2; advance 1m agents", "1#3, 2#2, 3#2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sc := &script{world: newWorld(t), specs: map[string]*swarm.ServiceSpec{}, nodes: map[string]*api.NodeRecord{}}
			for line := range strings.SplitSeq("node a; node b; node c; service web "+tt.spec+"; agents; advance 1m; "+tt.commands, "; ") {
				switch verb, slots, _ := strings.Cut(line, " "); verb {
				case "":
				case "passing":
					sc.reportChecks(slots, reason.Reason{})
				case "failing", "unhealthy":
					sc.reportChecks(slots, reason.Reason{Code: reason.CheckFails, Check: reason.Check(verb)})
				default:
					sc.command(line)
				}
				sc.settle()
				sc.diff()
			}
			if got := sc.describeTriage(); got != tt.want {
				t.Errorf("got  %s\nwant %s\n%s", got, tt.want, &sc.out)
			}
		})
	}
}

func (sc *script) reportChecks(slots string, why reason.Reason) {
	for slot := range strings.FieldsSeq(slots) {
		tasks := sc.tasks()
		i := slices.IndexFunc(tasks, func(t *store.Task) bool {
			return t.State == api.TaskRunning && strings.HasPrefix(sc.name(t), "web."+slot+"#")
		})
		if i < 0 {
			sc.t.Fatalf("no task runs in slot %s", slot)
		}
		report := proto.CloneOf(tasks[i].Status)
		report.Reason = why.Encode()
		report.Message = string(why.Check) // the store ignores a report with the same words
		sc.do(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
		sc.settle()
	}
}

func (sc *script) describeTriage() string {
	words := map[api.UnhealthyOrder]string{
		api.UnhealthyOrder_END_AT_ONCE: "now", api.UnhealthyOrder_END_UNLESS_WELL: "end", api.UnhealthyOrder_KEEP_SERVING: "keep",
	}
	var triage *Triage
	sc.view(func(tx store.ReadTx) { triage = TriageOf(tx, tx.Service("web"), sc.now) })
	var list []string
	for _, t := range sc.tasks() {
		name := strings.TrimPrefix(sc.name(t), "web.")
		switch order, unhealthy := triage.Orders[t.ID]; {
		case t.Desired > api.TaskRunning:
		case unhealthy:
			list = append(list, fmt.Sprint(name, " ", words[order]))
		case t.State < api.TaskRunning:
			list = append(list, name+" new")
		default:
			list = append(list, name)
		}
	}
	return strings.Join(list, ", ")
}
