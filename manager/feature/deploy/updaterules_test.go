package deploy

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/updatestate"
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
		"a single replica":         {oneNode, true, true, 0, project.Succeeded},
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

func TestOnlyAFileNamesStopFirst(t *testing.T) {
	web := func(image, order string) project.Project {
		return shop(app("web", image, with(`"UpdateConfig":{"Parallelism":1,"Order":%q}`, order)))
	}
	rollBack := func(c *cluster) {
		c.deploy(web("v2", "start-first"), project.Succeeded)
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
	}
	for name, row := range map[string]struct {
		order string
		then  func(*cluster)
		want  bool
	}{
		"the default":             {"", func(*cluster) {}, false},
		"named":                   {"stop-first", func(*cluster) {}, true},
		"named later":             {"", func(c *cluster) { c.deploy(web("v1", "stop-first"), project.Succeeded) }, true},
		"no longer named":         {"stop-first", func(c *cluster) { c.deploy(web("v1", ""), project.Succeeded) }, false},
		"sent back by a client":   {"", func(c *cluster) { c.forceUpdate("web") }, false},
		"rollback to the default": {"", rollBack, false},
		"rollback to a named one": {"stop-first", rollBack, true},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(web("v1", row.order), project.Succeeded)
				row.then(c)
				id := c.service("web").Id
				c.store.View(func(tx store.ReadTx) {
					if got := updatestate.Read(tx, id).NamedStopFirst; got != row.want {
						c.Errorf("noted: %v, want %v", got, row.want)
					}
				})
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
