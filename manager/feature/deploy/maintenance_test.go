package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

func TestMaintenanceByCommandOutlastsDeploys(t *testing.T) {
	const plain = `"skein.routes":"a.test,b.test"`
	for name, byCommand := range map[string]string{
		"one route":  `"skein.routes.0.host":"a.test","skein.routes.0.maintenance":"on","skein.routes.0.maintenance-page":"soon","skein.routes.1.host":"b.test"`,
		"all routes": plain + `,"skein.routes.maintenance":"on","skein.routes.maintenance-page":"soon"`,
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				web := func(image, labels string) project.Service { return app("web", image, with(`"Labels":{%s}`, labels)) }
				want := func(when string, maintenance bool) {
					c.Helper()
					if r := route.Of(c.service("web").Spec.Labels)[0]; r.Host != "a.test" || r.Maintenance != maintenance {
						c.Errorf("%s: route %s has maintenance %v", when, r, r.Maintenance)
					}
				}
				rollback := func(to int) {
					c.await(ask[project.Deploy](c, post+"rollback", "shop", map[string]int{"To": to}), project.Succeeded)
				}
				c.deploy(shop(web("v1", plain)), project.Succeeded)
				c.send(web("v1", byCommand))
				c.is(shop(web("v1", plain)))
				c.deploy(shop(web("v2", plain)), project.Succeeded, "a.test stays in maintenance")
				c.deploy(shop(web("v3", plain)), project.Succeeded)
				want("after two deploys", true)
				rollback(1)
				want("after a rollback", true)
				c.deploy(shop(web("v3", plain+`,"skein.routes.maintenance":"off"`)), project.Succeeded)
				want("the file says off", false)
				rollback(2)
				want("after a rollback to its time", false)

				c.deploy(shop(web("v3", plain+`,"skein.routes.maintenance":"on"`)), project.Succeeded)
				c.deploy(shop(web("crash", plain)), project.RolledBack)
				c.deploy(shop(web("v4", plain)), project.Succeeded)
				want("the file has it no more", false)
			})
		})
	}
}

func TestAnExemptionFromMaintenanceFollowsTheFile(t *testing.T) {
	const (
		plain  = `"skein.routes.0.host":"a.test","skein.routes.1.host":"a.test/hooks"`
		exempt = plain + `,"skein.routes.1.maintenance":"off"`
		closed = exempt + `,"skein.routes.0.maintenance":"on"`
	)
	inCluster(t, func(c *cluster) {
		web := func(image, labels string) project.Service { return app("web", image, with(`"Labels":{%s}`, labels)) }
		want := func(when string, isExempt bool) {
			c.Helper()
			if spec := c.service("web").Spec; route.ForStatus(spec)[1].MaintenanceOff != isExempt {
				c.Errorf("%s: web has the labels %v", when, spec.Labels)
			}
		}

		c.deploy(shop(web("v1", plain)), project.Succeeded)
		c.deploy(shop(web("v1", exempt)), project.Succeeded)
		want("the file adds it", true)

		c.send(web("v2", closed))
		time.Sleep(time.Minute)
		c.deploy(shop(web("v3", exempt)), project.Succeeded)
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		want("after a rollback to an update during maintenance", true)

		c.deploy(shop(web("v2", plain)), project.Succeeded)
		want("the file drops it", false)
	})
}
