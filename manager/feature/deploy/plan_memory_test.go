package deploy

import (
	"context"
	"slices"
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
		if !plan.Fits() || plan.Notices[0].Refuses {
			c.Error("an estimate must not refuse a plan")
		}
		if got := c.meter.ScaleWarning(c.Context(), c.service("web").Id, 8); !strings.Contains(got, want) {
			c.Errorf("scale says %q, want %q", got, want)
		}
		c.deploy(tooMany, project.Succeeded)
	})
}

func TestPlanCountsTheTasksThatOverlap(t *testing.T) {
	unpaced := func(s *project.Service) { s.Batches = true }
	oneNode := with(`"TaskTemplate":{"Placement":{"Constraints":["node.id==n0"]}}`)
	inTwos := with(`"UpdateConfig":{"Parallelism":2}`)

	for _, test := range []struct {
		name    string
		options []option
		warns   bool
	}{
		{name: "a routed pair", options: []option{oneNode, unpaced}, warns: true},
		{name: "on two nodes", options: []option{unpaced}},
		{name: "without a route", options: []option{oneNode, unpaced, func(s *project.Service) { s.Spec.Annotations = named("web") }}},
		{name: "three replicas", options: []option{oneNode, unpaced, replicas(3)}},
		{name: "no proof is awaited", options: []option{oneNode, unpaced, onFailure("continue")}},
		{name: "reservations", options: []option{oneNode, unpaced, memory(100)}},
		{name: "parallelism 1", options: []option{oneNode}},
		{name: "parallelism 2", options: []option{oneNode, inTwos}, warns: true},
		{name: "parallelism 2 over many nodes", options: []option{inTwos, replicas(8)}},
		{name: "all at once", options: []option{with(`"UpdateConfig":{"Parallelism":0}`), replicas(8)}, warns: true},
		{name: "stop-first", options: []option{oneNode, inTwos, with(`"UpdateConfig":{"Order":"stop-first"}`)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.measure(new("none"))
				options := append([]option{replicas(2)}, test.options...)
				c.deploy(shop(routedWeb("v1", options...)), project.Succeeded)

				notices := c.plan(shop(routedWeb("v2", options...))).Notices
				warns := slices.ContainsFunc(notices, func(n project.PlanNotice) bool { return strings.Contains(n.Text, "of memory on") })
				if warns != test.warns {
					c.Errorf("warns: %t, in %v", warns, notices)
				}
			})
		})
	}
}

func TestNewServicesShareTheRoom(t *testing.T) {
	twoNodes := with(`"TaskTemplate":{"Placement":{"Constraints":["node.id!=n2","node.id!=n3"]}}`)
	one := func(name string, options ...option) project.Service {
		return app(name, "v1", append(options, twoNodes)...)
	}
	behind := func(name, first string) project.Service { return one(name, after(first, "service_started")) }
	readings := map[string]headroom.Reading{
		"n0": {AvailableMemory: 850 << 20, TotalMemory: 2 << 30},
		"n1": {AvailableMemory: 1500 << 20, TotalMemory: 2 << 30},
	}

	for _, test := range []struct {
		name             string
		before, services []project.Service
		onShortNode      int
	}{
		{name: "one", services: []project.Service{one("a")}},
		{name: "five", services: []project.Service{one("a"), one("b"), one("c"), one("d"), one("e")}, onShortNode: 2},
		{name: "five in turn", services: []project.Service{one("a"), behind("b", "a"), behind("c", "b"), behind("d", "c"), behind("e", "d")}, onShortNode: 2},
		{name: "one after an update", before: []project.Service{app("a", "v0", twoNodes)}, services: []project.Service{one("a"), behind("b", "a")}},
		{name: "one after a job", services: []project.Service{one("a", with(`"Mode":{"ReplicatedJob":{}}`)), behind("b", "a")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.resign()
				c.meter = headroom.New(c.store, func(context.Context, map[string][]string) map[string]headroom.Reading { return readings })
				c.elect()
				if test.before != nil {
					c.deploy(shop(test.before...), project.Succeeded)
				}

				c.deploy(shop(test.services...), project.Succeeded)
				c.store.View(func(tx store.ReadTx) {
					if got := len(tx.TasksByNode("n0")); got != test.onShortNode {
						c.Errorf("the short node has %d tasks, want %d", got, test.onShortNode)
					}
				})
			})
		})
	}
}

func TestTheSameShortageOfMemoryIsRoutine(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.measure(new("none"))
		version := func(image string, count int) project.Project {
			return shop(routedWeb(image, replicas(count), with(`"UpdateConfig":{"Parallelism":0}`)))
		}
		c.deploy(version("v1", 8), project.Succeeded)

		for _, step := range []struct {
			name      string
			files     project.Project
			isRoutine bool
		}{
			{name: "the first update", files: version("v2", 8)},
			{name: "the second", files: version("v3", 8), isRoutine: true},
			{name: "the third", files: version("v4", 8), isRoutine: true},
			{name: "more replicas", files: version("v5", 12)},
		} {
			if notices := c.plan(step.files).Notices; len(notices) != 1 || notices[0].Routine != step.isRoutine {
				c.Errorf("%s has %+v", step.name, notices)
			}
			c.deploy(step.files, project.Succeeded)
		}
	})
}

func TestPlanExpectsWorkersWithoutRoomToStopFirst(t *testing.T) {
	for _, test := range []struct {
		name        string
		availableMB int64
		options     []option
		stopsFirst  bool
		warns       bool
	}{
		{name: "room", availableMB: 700},
		{name: "no room", availableMB: 50, stopsFirst: true},
		{name: "a written order", availableMB: 50, options: []option{with(`"UpdateConfig":{"Order":"start-first"}`)}, warns: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.resign()
				c.meter = headroom.New(c.store, func(_ context.Context, tasksByNode map[string][]string) map[string]headroom.Reading {
					reading := headroom.Reading{AvailableMemory: test.availableMB << 20, TotalMemory: 1 << 30, TaskMemory: map[string]int64{}}
					for _, task := range tasksByNode["n0"] {
						reading.TaskMemory[task] = 100 << 20
					}
					return map[string]headroom.Reading{"n0": reading}
				})
				c.elect()

				options := append([]option{readAsCompose, replicas(2), placed(`"Constraints":["node.id==n0"]`)}, test.options...)
				c.deploy(shop(app("worker", "v1", options...)), project.Succeeded)

				next := shop(app("worker", "v2", options...))
				plan := c.plan(next)
				warns := slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return strings.Contains(n.Text, "of memory on") })
				if got := plan.Changes[0].StopFirst; got != test.stopsFirst || warns != test.warns {
					c.Errorf("stops first: %t, with the notices %v", got, plan.Notices)
				}
				if strings.Contains(plan.Rollout, "stop-first") != test.stopsFirst {
					c.Errorf("the rollout is %q", plan.Rollout)
				}

				// The estimate is no part of what is approved.
				next.Plan = plan.Digest
				c.deploy(next, project.Succeeded)
			})
		})
	}
}
