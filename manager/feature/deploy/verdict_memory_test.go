package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

func TestWarningOfAStopOutOfMemory(t *testing.T) {
	for _, test := range []struct {
		name, order string
		why         reason.Reason
		failsEarly  bool   // before it is told to stop
		fix         string // empty: no warning
	}{
		{name: "a plain stop", order: "start-first"},
		{name: "its own limit", order: "start-first", why: reason.Reason{Code: reason.OutOfMemory}, fix: "raise its memory limit"},
		{name: "an overlap", order: "start-first", why: reason.Reason{Code: reason.OutOfMemory, Node: "n7"}, fix: `n7, or set "order: stop-first"`},
		{name: "a full node", order: "stop-first", why: reason.Reason{Code: reason.OutOfMemory, Node: "n7"}, fix: "n7, or run fewer tasks"},
		{name: "killed beside its successor", order: "start-first", failsEarly: true, why: reason.Reason{Code: reason.OutOfMemory, Node: "n7"}, fix: "n7"},
		{name: "at its old limit before its turn", order: "start-first", failsEarly: true, why: reason.Reason{Code: reason.OutOfMemory}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				// The long monitor time keeps the verdict until the old task has ended.
				update := with(`"UpdateConfig":{"Order":%q,"Monitor":%d}`, test.order, 20*time.Second)
				c.deploy(shop(app("a", "v1", replicas(2), update)), project.Succeeded)

				started := c.apply(shop(app("a", "v2", replicas(2), update)))
				var old *store.Task
				for id := c.service("a").Id; old == nil; {
					time.Sleep(10 * time.Millisecond) // virtual time, and less than a node takes to report
					c.store.View(func(tx store.ReadTx) {
						for _, task := range tx.TasksByService(id) {
							if task.Desired > api.TaskRunning || test.failsEarly && task.State == api.TaskRunning {
								old = task
							}
						}
					})
				}
				report := &api.TaskReport{TaskId: old.ID, NodeId: old.NodeID, State: uint32(api.TaskShutdown), Reason: test.why.Encode()}
				if test.failsEarly {
					report.State = uint32(api.TaskFailed)
				}
				storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})

				said := strings.Join(c.await(started, project.Succeeded).Warnings, "\n")
				warns := strings.Contains(said, "old task "+old.ID+" of shop_a ran out of memory")
				if warns != (test.fix != "") || !strings.Contains(said, test.fix) {
					c.Errorf("the warnings are %q, want the fix %q", said, test.fix)
				}
			})
		})
	}
}
