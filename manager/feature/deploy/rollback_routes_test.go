package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/route"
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
					spec := clone(c.service("web").Spec)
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
