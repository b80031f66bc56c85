package deploy

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

func TestBatchesGrow(t *testing.T) {
	const n, monitor = 20, time.Second
	for name, want := range map[string]struct {
		option          option
		planned, atOnce int // new tasks that have a node and do not run yet
	}{
		"start-first":      {replicas(n), 5, 5},
		"room for four":    {memory(650), 5, 4},
		"stop-first":       {with(`"UpdateConfig":{"Order":"stop-first"}`), 0, 1},
		"a limit per node": {with(`"TaskTemplate":{"Placement":{"MaxReplicas":5}}`), 0, 1},
		"not asked for":    {func(s *project.Service) { s.Batches = false }, 0, 1},
	} {
		inCluster(t, func(c *cluster) {
			web := func(image string) project.Project {
				asked := func(s *project.Service) { s.Batches = true }
				return shop(app("web", image, replicas(n), onFailure("rollback"), with(`"UpdateConfig":{"Monitor":%d}`, monitor), asked, want.option))
			}
			c.deploy(web("v1"), project.Succeeded)
			planned := int(c.plan(web("v2")).Changes[0].Batch)
			d, id, atOnce := c.apply(web("v2")), c.service("web").Id, 0
			for begun := time.Now(); time.Since(begun) < 20*time.Second; time.Sleep(10 * time.Millisecond) {
				starting, serving := 0, 0
				c.store.View(func(tx store.ReadTx) {
					for _, task := range tx.TasksByService(id) {
						if task.State == api.TaskRunning && task.Desired == api.TaskRunning {
							serving++
						} else if task.State < api.TaskRunning && task.NodeID != "" {
							starting++
						}
					}
				})
				if atOnce = max(atOnce, starting); starting > 1 && time.Since(begun) < monitor || planned > 0 && serving < n {
					c.Fatalf("%s: after %v, %d tasks start and %d serve", name, time.Since(begun), starting, serving)
				}
			}
			c.await(d, project.Succeeded)
			if planned != want.planned || atOnce > want.atOnce || atOnce < min(2, want.atOnce) {
				c.Errorf("%s: planned %d, and %d started at once; want %d and %d", name, planned, atOnce, want.planned, want.atOnce)
			}
			c.store.View(func(tx store.ReadTx) {
				if updatestate.Read(tx, id).Pace.LeftToSkein {
					c.Errorf("%s: the batches outlast the deploy", name)
				}
			})
		})
	}
}
