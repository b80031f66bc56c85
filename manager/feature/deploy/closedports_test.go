package deploy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

func TestAPortThatOpensLateIsNamedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("a", "v1")), project.Succeeded)

		replace := func(image string) (warns bool) {
			// The long monitor time keeps the verdict until the node has reported.
			started := c.apply(shop(app("a", image, with(`"UpdateConfig":{"Monitor":%d}`, time.Minute))))
			synctest.Sleep(20 * time.Second)

			task := c.newestTask("a")
			storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{
				TaskId: task.ID, NodeId: task.NodeID, State: uint32(api.TaskRunning),
				Err: "port 80 is closed", Reason: reason.Reason{Code: reason.NotListening}.Encode(),
			}}})

			said := strings.Join(c.await(started, project.Succeeded).Warnings, "\n")
			return strings.Contains(said, "port 80 is closed")
		}

		if !replace("v2") {
			c.Error("the deploy does not name the closed port")
		}
		if replace("v3") {
			c.Error("the next deploy repeats the warning")
		}
	})
}
