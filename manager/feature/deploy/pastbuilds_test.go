package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func TestTheRecordRemembersBuilds(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(image string, builds map[string]project.Build) project.Project {
			p := shop(app("web", image))
			p.Source = &project.Source{Built: []string{"shop_web"}, Builds: builds}
			return p
		}
		want := func(when string, repositories ...string) {
			c.Helper()
			if got := ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop", nil).PastBuilds["web"]; !slices.Equal(got, repositories) {
				c.Errorf("%s: web has built in %v, want %v", when, got, repositories)
			}
		}
		build := project.Build{Names: []string{"acme/app:2"}, Image: project.BuiltImage{Digest: "sha256:1"}}

		c.deploy(file("v1", nil), project.Succeeded)
		want("after --no-build")

		c.deploy(file("crash", map[string]project.Build{"web": build}), project.RolledBack)
		want("after a build that was rolled back", "acme/app")

		c.deploy(file("v2", nil), project.Succeeded)
		want("after another --no-build", "acme/app")
	})
}
