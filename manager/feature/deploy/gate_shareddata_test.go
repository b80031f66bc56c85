package deploy

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestASecondStackInAFolder(t *testing.T) {
	for name, test := range map[string]struct {
		bind, ofProject string
		refused         bool
	}{
		"the same folder":            {"/app/data:/d", "/app/data", true},
		"by its absolute path":       {"/app/data:/d", "/other/data", true},
		"read-only":                  {"/app/data:/d:ro", "/app/data", false},
		"another folder":             {"/other/data:/d", "/other/data", false},
		"a path outside the project": {"/nas:/d", "/other/data", true},
		"logs":                       {"/srv/logs:/d", "/other/data", false},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(bound(app("web", "v1", binds("/app/data:/d", "/nas:/nas", "/srv/logs:/l")), found("/app/data")), project.Succeeded)
				web := app("web", "v1", binds(test.bind))
				web.Spec.Name = "staging_web"
				web.Spec.Labels = map[string]string{api.StackLabel: "staging"}
				staging := bound(web, found(test.ofProject))
				names := atStake(ask[project.Plan](c, post+"plan", "staging", staging))
				if (names != "") != test.refused {
					t.Errorf("the first plan has %q at stake, want a refusal: %v", names, test.refused)
				}
				c.await(ask[project.Deploy](c, post+"apply", "staging?allow="+names, staging), project.Succeeded)
				if err := ask[project.Plan](c, post+"plan", "staging", staging).Refusal(); err != nil {
					t.Errorf("the second plan: %v", err)
				}
				c.store.View(func(tx store.ReadTx) {
					if got := volumes.Open(tx, nil).StackOf(&volumes.Copy{Name: "/app/data", Kind: volume.Bind}); got != "shop" {
						t.Errorf("the folder is of stack %q", got)
					}
				})
			})
		})
	}
}

func TestASecondStackOnAVolume(t *testing.T) {
	for _, test := range []struct {
		name         string
		theirs, ours option
		want         string
	}{
		{name: "both declare it", theirs: ownVolume("up"), ours: ownVolume("up"), want: "up"},
		{name: "ours is external", theirs: ownVolume("up"), ours: mounts("up")},
		{name: "theirs is external", theirs: mounts("up"), ours: ownVolume("up")},
		{name: "ours only reads", theirs: ownVolume("up"), ours: storedIn("up:/d:ro")},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deployNeighbour("blog", test.theirs)
				if got := atStake(c.plan(shop(app("web", "v1", test.ours)))); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestTheSamePathOnAnotherNodeIsNotShared(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deployNeighbour("blog", storedIn("/srv/up:/d"), on("n1"))
		c.claimAll()
		c.refuses("apply", shop(app("web", "v1", storedIn("/srv/up:/d"))), "allow=%2Fsrv%2Fup")
		c.deploy(shop(app("web", "v1", storedIn("/srv/up:/d"), on("n2"))), project.Succeeded)
	})
}
