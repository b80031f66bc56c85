package deploy

import (
	"testing"

	"skein/manager/api/project"
)

// tracked is a project with a writable folder, in which git tracks one file.
func tracked(source, content string) project.Project {
	b := found(source, "a", content)
	b.Seeds = b.Files
	b.Files = nil
	return bound(app("web", "v1", binds(source+":/conf")), b)
}

func TestTrackedFilesAreCopiedIntoANewBind(t *testing.T) {
	inCluster(t, func(c *cluster) {
		has := func(content string) {
			c.Helper()
			c.sees("web", "/conf<bind/ci/conf "+project.SeedTarget("/conf", "a")+"="+content)
		}
		c.deploy(tracked("/ci/conf", "1"), project.Succeeded)
		has("1")
		c.is(tracked("/ci/conf", "1"))
		c.deploy(tracked("/laptop/conf", "2"), project.Succeeded)
		has("2")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		has("1")

		withoutGit := tracked("/ci/conf", "")
		withoutGit.Binds[0].Seeds = nil
		c.is(withoutGit)
		c.is(shop(withoutGit.Services...))

		c.deploy(bound(app("web", "v1", binds("/ci/conf:/conf:ro")), found("/ci/conf", "a", "3")), project.Succeeded)
		has("1") // What tasks have written is not hidden.
		c.removeServices()
		c.deploy(tracked("/ci/conf", "4"), project.Succeeded)
		has("4")

		withoutGit.Binds[0].Decided = project.BindNode
		c.deploy(withoutGit, project.Succeeded)
		c.sees("web", "/conf<bind/ci/conf")
	})
}

func TestAnExistingBindGetsNoFiles(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(tracked("/ci/conf", "").Services...), project.Succeeded)
		c.is(tracked("/ci/conf", "1"))
		c.is(tracked("/laptop/conf", "1"))
	})
}
