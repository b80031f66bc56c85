package orchestrator

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

func TestMoveOrder(t *testing.T) {
	const stopFirst, startFirst = "u.order=stop-first", "u.order=start-first"
	moves := map[string]func(*script){
		"drain":     func(sc *script) { sc.command("node a drain") },
		"rebalance": func(sc *script) { sc.command("rebalance") },
		"tunnel": func(sc *script) {
			status := &api.NodeStatus{NodeId: "a", State: "ready", Conditions: api.Conditions{{Kind: api.NodeCondition_OVERLAY_BLOCKED}}}
			sc.do(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
		},
	}
	for name, row := range map[string]struct {
		options    string
		named      bool
		sideBySide string // the moves in which two tasks of a slot run at once
	}{
		"no order":                 {"", false, "rebalance tunnel"},
		"the default is filled in": {stopFirst, false, "rebalance tunnel"},
		"the file names it":        {stopFirst, true, ""},
		"changed by hand since":    {startFirst, true, "drain rebalance tunnel"},
		"drains start first":       {stopFirst + " option=skein.drain.order=start-first", true, "drain"},
		"drains stop first":        {startFirst + " option=skein.drain.order=stop-first", false, "rebalance tunnel"},
	} {
		for move, begin := range moves {
			t.Run(name+"/"+move, func(t *testing.T) {
				sc := &script{world: newWorld(t), specs: map[string]*swarm.ServiceSpec{}, nodes: map[string]*api.NodeRecord{}, seen: map[string]string{}}
				run := func(commands ...string) {
					for _, command := range commands {
						sc.command(command)
						sc.settle()
					}
				}
				run("node a", "service web replicas=2 option=skein.routes=shop.test:80 "+row.options)
				sc.specs["web"].Labels["skein.routes"] = "shop.test:80" // a second option has replaced the first
				run("service web", "agents", "node b")
				if row.named {
					sc.do(updatestate.SetNamedStopFirst("web", true))
				}
				begin(sc)
				sc.settle()
				if got, want := runsSideBySide(sc), strings.Contains(row.sideBySide, move); got != want {
					t.Errorf("two tasks of a slot are told to run: %v, want %v", got, want)
				}

				run("advance 1m agents")
				tasks, _ := wantedImages(sc)
				wantMoved := 2
				if move == "rebalance" {
					wantMoved = 1
				}
				if strings.Count(tasks, "@") != 2 || strings.Count(tasks, "@b") != wantMoved {
					t.Errorf("tasks %q, want %d of 2 on b", tasks, wantMoved)
				}

				run("remove web")
				sc.view(func(tx store.ReadTx) {
					if updatestate.Read(tx, "web").NamedStopFirst {
						t.Error("the note has outlasted its service")
					}
				})
			})
		}
	}
}

func runsSideBySide(sc *script) bool {
	taken := map[uint64]bool{}
	for _, t := range sc.tasks() {
		if t.State != api.TaskRunning && t.Desired != api.TaskRunning {
			continue
		}
		if taken[t.Slot] {
			return true
		}
		taken[t.Slot] = true
	}
	return false
}
