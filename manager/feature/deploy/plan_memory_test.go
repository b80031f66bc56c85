package deploy

import (
	"context"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/headroom"
	"skein/manager/store"
)

// measure begins a term in which each task uses 100 MiB. One node has 900 MiB available, and the others 150.
func (c *cluster) measure(roomy *string) {
	c.resign()
	c.meter = headroom.New(c.store, func(_ context.Context, tasksByNode map[string][]string) map[string]headroom.Reading {
		readings := map[string]headroom.Reading{}
		for node, tasks := range tasksByNode {
			reading := headroom.Reading{AvailableMemory: 150 << 20, TotalMemory: 1 << 30, TaskMemory: map[string]int64{}}
			if node == *roomy {
				reading.AvailableMemory = 900 << 20
			}
			for _, task := range tasks {
				reading.TaskMemory[task] = 100 << 20
			}
			readings[node] = reading
		}
		return readings
	})
	c.elect()
}

func TestNewMeasurementsKeepAnApprovedPlan(t *testing.T) {
	inCluster(t, func(c *cluster) {
		roomy := "n2"
		c.measure(&roomy)
		files := shop(app("web", "v1", replicas(1)))
		approved := c.plan(files).Digest

		roomy = "n3"
		time.Sleep(time.Minute)
		if c.plan(files).Digest == approved {
			c.Fatal("a new plan does not follow the new measurements")
		}

		files.Plan = approved
		c.deploy(files, project.Succeeded)
		web := c.service("web")
		c.store.View(func(tx store.ReadTx) {
			if node := tx.TasksByService(web.Id)[0].NodeID; node != "n2" {
				c.Errorf("web runs on %s, but the approved plan had n2", node)
			}
		})
	})
}

func TestPlanWarnsOfMemory(t *testing.T) {
	inCluster(t, func(c *cluster) {
		roomy := "n3"
		c.measure(&roomy)
		c.deploy(shop(app("web", "v1", replicas(4))), project.Succeeded)

		if plan := c.plan(shop(app("web", "v1", replicas(8)))); len(plan.Notices) > 0 {
			c.Errorf("one more on each node fits: %v", plan.Notices)
		}

		const want = "need about 600MiB of memory on n0, n1, n2, where only 450MiB is available"
		tooMany := shop(app("web", "v1", replicas(12)))
		plan := c.plan(tooMany)
		if len(plan.Notices) != 1 || !strings.Contains(plan.Notices[0].Text, want) {
			c.Fatalf("got %v, want %q", plan.Notices, want)
		}
		if !plan.Fits() || plan.Notices[0].NeedsConsent {
			c.Error("an estimate must not refuse a plan")
		}
		if got := c.meter.ScaleWarning(c.Context(), c.service("web").Id, 8); !strings.Contains(got, want) {
			c.Errorf("scale says %q, want %q", got, want)
		}
		c.deploy(tooMany, project.Succeeded)
	})
}
