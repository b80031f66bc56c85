package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

func (c *cluster) startsFirst(name string) (startsFirst bool) {
	svc := c.service(name)
	c.store.View(func(tx store.ReadTx) { startsFirst = orchestrator.StartsFirst(tx, svc) })
	return startsFirst
}

func TestThePlannerChoosesTheOrder(t *testing.T) {
	two := replicas(2)
	hasRoute := with(`"Labels":{%q:"a.test",%q:"80"}`, route.Key(0, "host"), route.Key(0, "port"))
	upload := binds("/p/conf:/conf")
	global := with(`"Mode":{"Global":{}}`)

	for _, tt := range []struct {
		name        string
		options     []option
		stackDeploy bool
		want        bool
	}{
		{name: "two workers", options: []option{two}, want: true},
		{name: "two workers with an uploaded file", options: []option{two, upload}, want: true},
		{name: "a route and an uploaded file", options: []option{hasRoute, upload}, want: true},
		{name: "a path of the node with :ro", options: []option{two, binds("/srv/conf:/conf:ro")}, want: true},
		{name: "a global service with a route", options: []option{global, hasRoute}, want: true},
		{name: "a global service", options: []option{global}},
		{name: "a scheduler"},
		{name: "one replica on a port", options: []option{port(8080)}},
		{name: "a writable path of the node", options: []option{two, binds("/srv/conf:/conf")}},
		{name: "a volume", options: []option{two, withVolume("data")}},
		{name: "a cache", options: []option{two, with(`"TaskTemplate":{"ContainerSpec":{"Image":"redis","Args":["--replicaof","cache","6379"]}}`)}},
		{name: "the replica's number", options: []option{two, with(`"TaskTemplate":{"ContainerSpec":{"Env":["SHARD={{.Task.Slot}}"]}}`)}},
		{name: "a limit per node", options: []option{two, placed(`"MaxReplicas":1`)}},
		{name: "a host port", options: []option{two, with(`"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":81,"PublishMode":"host"}]}`)}},
		{name: "the file says stop-first", options: []option{two, with(`"UpdateConfig":{"Order":"stop-first"}`)}},
		{name: "the file says start-first", options: []option{with(`"UpdateConfig":{"Order":"start-first"}`)}, want: true},
		{name: "Docker's reader", options: []option{two, with(`"Labels":{%q:""}`, project.LabelReader)}},
		{name: "stack deploy", options: []option{two}, stackDeploy: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				web := app("web", "v1", slices.Concat([]option{readAsCompose}, tt.options)...)
				file := bound(web, found("/p/conf", "", "text"))
				file.RunJobs = tt.stackDeploy

				c.deploy(file, project.Succeeded)
				if got := c.startsFirst("web"); got != tt.want {
					c.Errorf("starts first: %v, want %v", got, tt.want)
				}
				c.is(file)
			})
		})
	}
}

func TestAChosenOrderComesWithTheNextChange(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(image string) project.Project {
			return shop(app("worker", image, readAsCompose, replicas(2)), app("migrate", "exit", readAsCompose, hook("before")))
		}
		asBefore := version("v1")
		asBefore.RunJobs = true
		c.deploy(asBefore, project.Succeeded)
		c.is(version("v1"))

		c.deploy(version("v2"), project.Succeeded)
		if !c.startsFirst("worker") {
			c.Error("the worker still stops first")
		}
	})
}

func TestWorkersScaledByHandFollowTheirCount(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := shop(app("worker", "v1", readAsCompose))
		scale := func(n uint64) {
			spec := ledger.Clone(c.service("worker").Spec)
			spec.Mode.Replicated.Replicas = &n
			c.send(project.Service{Spec: *spec})
		}
		c.deploy(file, project.Succeeded)

		scale(2)
		c.is(file)
		file = shop(app("worker", "v2", readAsCompose))
		c.deploy(file, project.Succeeded)
		if !c.startsFirst("worker") {
			c.Error("two workers stop first")
		}

		for _, n := range []uint64{1, 0} {
			scale(n)
			c.is(file)
			if c.startsFirst("worker") {
				c.Errorf("%d workers start first", n)
			}
		}
	})
}
