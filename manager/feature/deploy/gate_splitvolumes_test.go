package deploy

import (
	"testing"

	"skein/manager/api/project"
)

func TestAPlacementThatSplitsAVolume(t *testing.T) {
	type services = []project.Service
	web := func(options ...option) project.Service { return app("web", "v1", append(options, mounts("x"))...) }
	worker := func(options ...option) project.Service { return app("worker", "v1", append(options, mounts("x"))...) }
	spread := placed(`"MaxReplicas":1`)
	alsoOnN1 := placed(`"Constraints":["node.id==n1"]`)
	ownCopies := with(`"Labels":{"skein.volume.home":"on"}`)
	apart := services{web(on("n1")), worker(on("n2"))}

	for _, test := range []struct {
		name          string
		before, after services
		isRefused     bool
	}{
		{name: "constraints that part them", after: apart, isRefused: true},
		{name: "a service is added elsewhere", before: services{web(on("n1"))}, after: apart, isRefused: true},
		{name: "replicas begin to spread", before: services{web(), worker()}, after: services{web(spread, replicas(3)), worker()}, isRefused: true},
		{name: "other words for the same node", after: services{web(on("n1")), worker(alsoOnN1)}},
		{name: "one service spreads on purpose", after: services{web(spread, replicas(3))}},
		{name: "each is to have its own", after: services{web(on("n1"), ownCopies), worker(on("n2"))}},
		{name: "apart already, with a new image", before: apart, after: services{app("web", "v2", on("n1"), mounts("x")), worker(on("n2"))}},
		{name: "apart already, and scaled down", before: services{web(spread, replicas(3)), worker()}, after: services{web(spread, replicas(2)), worker()}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.before != nil {
					c.deployAllowing(shop(test.before...), project.Succeeded, "x")
				}

				plan := c.plan(shop(test.after...))
				if isRefused := atStake(plan) == "x"; isRefused != test.isRefused {
					c.Errorf("got %+v", plan.Notices)
				}
			})
		})
	}
}
