package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestWarningOfKilledTasks(t *testing.T) {
	const late = 11 * time.Second
	for _, tc := range []struct {
		name, oldSpec   string
		takes           time.Duration
		state           api.TaskState
		code            int32
		nodeLost, warns bool
	}{
		{name: "killed", takes: late, state: api.TaskShutdown, code: 137, warns: true},
		{name: "the old grace counts", oldSpec: `"StopGracePeriod":1000000000`, takes: 2 * time.Second, state: api.TaskShutdown, code: 137, warns: true},
		{name: "slow but clean", takes: late, state: api.TaskShutdown},
		{name: "crash", takes: late, state: api.TaskShutdown, code: 139},
		{name: "out of memory", takes: late, state: api.TaskFailed, code: 137},
		{name: "killed within the grace", takes: time.Second, state: api.TaskShutdown, code: 137},
		{name: "no grace", oldSpec: `"StopGracePeriod":0`, takes: late, state: api.TaskShutdown, code: 137},
		{name: "stop_signal KILL", oldSpec: `"StopSignal":"SIGKILL"`, takes: late, state: api.TaskShutdown, code: 137},
		{name: "lost node", oldSpec: `"StopGracePeriod":1000000000`, nodeLost: true, takes: 2 * time.Second, state: api.TaskShutdown, code: 137},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("a", "v1", with(`"TaskTemplate":{"ContainerSpec":{%s}}`, tc.oldSpec))), project.Succeeded)

				replace := func(image string) (warns bool) {
					old := c.newestTask("a")

					// The long monitor time keeps the verdict until the old task has ended.
					started := c.apply(shop(app("a", image, with(`"UpdateConfig":{"Monitor":%d}`, 2*late))))
					for old.Desired == api.TaskRunning {
						time.Sleep(10 * time.Millisecond) // virtual time, and less than a node takes to report
						c.store.View(func(tx store.ReadTx) { old = tx.Task(old.ID) })
					}
					c.silence(old.NodeID)
					if tc.nodeLost {
						c.killNode(old.NodeID)
					}

					time.Sleep(tc.takes)
					report := &api.TaskReport{TaskId: old.ID, NodeId: old.NodeID, State: uint32(tc.state), ExitCode: tc.code}
					storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
					c.reviveNode(old.NodeID)

					said := strings.Join(c.await(started, project.Succeeded).Warnings, "\n")
					return strings.Contains(said, "old tasks of shop_a were killed")
				}

				if warns := replace("v2"); warns != tc.warns {
					c.Errorf("warns: %t", warns)
				}
				if tc.warns && replace("v3") {
					c.Error("the next deploy repeats the warning")
				}
			})
		})
	}
}
