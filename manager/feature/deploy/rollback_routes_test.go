package deploy

import (
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/control/check"
	"skein/manager/feature/deploy/ledger"
)

func TestARouteThatIsSpeltAnewIsNoVersion(t *testing.T) {
	for _, test := range []struct{ name, script string }{
		{"stack", "rollback"},
		{"service", "service-rollback"},
		{"the version that was left stays abandoned", "service-rollback; no-rollback"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, image := range []string{"a", "b"} {
					c.deploy(shop(app("web", image, with(`"Labels":{"skein.routes":"a.test:8080"}`))), project.Succeeded)
				}

				// This is what "--route a.test:8080,maintenance=on" and then "=off" write.
				for _, mode := range []string{"on", "off"} {
					spec := ledger.Clone(c.service("web").Spec)
					spec.Labels = route.Number(spec.Labels)
					spec.Labels[route.Key(0, "port")] = "8080"
					spec.Labels[route.Key(0, "maintenance")] = mode
					c.send(project.Service{Spec: *spec})
					time.Sleep(time.Minute)
				}

				c.play(test.script)
				if image := c.service("web").Spec.TaskTemplate.ContainerSpec.Image; image != "a" {
					c.Errorf("web runs %s, want a", image)
				}
			})
		})
	}
}

func TestARollbackBringsBackARouteWithAMisplacedPort(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(image, address string) project.Project {
			return shop(app("web", image, with(`"Labels":{"skein.routes":%q}`, address)))
		}

		// An earlier release has accepted the route.
		c.deploy(file("a", "a.test/api"), project.Succeeded)
		svc := c.service("web")
		spec := ledger.Clone(svc.Spec)
		spec.Labels[route.Label] = "a.test/api:3000"
		update := &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.GetVersion(), SpecJson: ledger.Encode(spec)}
		if _, err := c.control.UpdateService(c.Context(), update); !errdefs.IsInvalidArgument(err) {
			c.Fatalf("a new route: %v", err)
		}
		c.must(c.control.UpdateService(check.Restoring(c.Context()), update))

		c.deploy(file("b", "a.test/api:3000"), project.Succeeded)
		c.deploy(file("c", "a.test:3000/api"), project.Succeeded)
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)

		if got := route.Of(c.service("web").Spec.Labels)[0].Path; got != "/api:3000" {
			c.Errorf("the path is %s", got)
		}
	})
}
