package deploy

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

func TestStartFirstWithoutRoomForAnExtraTask(t *testing.T) {
	oneNode := with(`"TaskTemplate":{"Placement":{"Constraints":["node.id==n0"]}}`)
	for name, row := range map[string]struct {
		size         option
		defaultOrder bool
		stopFirst    bool
		leastServing int
		verdict      project.State
	}{
		"Skein chose the order":    {replicas(4), true, true, 3, project.Succeeded},
		"the file names the order": {replicas(4), false, false, 4, project.RolledBack},
		"a single replica":         {oneNode, true, false, 1, project.RolledBack},
		"there is room":            {replicas(3), true, false, 3, project.Succeeded},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				web := func(image string) project.Project {
					service := app("web", image, memory(3000), onFailure("rollback"), row.size)
					service.DefaultOrder = row.defaultOrder
					return shop(service)
				}
				c.deploy(web("v1"), project.Succeeded)
				if planned := c.plan(web("v2")).Changes[0].StopFirst; planned != row.stopFirst {
					c.Errorf("the plan says stop-first: %v, want %v", planned, row.stopFirst)
				}
				deploy := c.apply(web("v2"))
				for begun := time.Now(); time.Since(begun) < 20*time.Second; time.Sleep(25 * time.Millisecond) {
					if serving := c.countServing("web"); serving < row.leastServing {
						c.Fatalf("after %v, %d tasks serve, want %d or more", time.Since(begun), serving, row.leastServing)
					}
				}
				c.await(deploy, row.verdict)
			})
		})
	}
}

func (c *cluster) countServing(name string) (serving int) {
	id := c.service(name).Id
	c.store.View(func(tx store.ReadTx) {
		for _, task := range tx.TasksByService(id) {
			if task.State == api.TaskRunning && task.Desired == api.TaskRunning {
				serving++
			}
		}
	})
	return serving
}
