package deploy

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/migrate"
	"skein/manager/store"
)

// upgrade ends the leader's term, and begins one of this release. edit makes the stored state that of an earlier one.
func (c *cluster) upgrade(edit func(store.WriteTx) error) {
	c.resign()
	c.must(c.store.Update(c.Context(), edit))
	c.must(nil, migrate.Run(c.Context(), c.store))
	c.elect()
}

func TestNextDeployTakesOverFromOneThatAnUpgradeHasEnded(t *testing.T) {
	good := shop(app("web", "v1", replicas(2)))
	fixed := shop(app("web", "v2", replicas(2)))

	for _, tt := range []struct {
		name       string
		next, runs project.Project
		want       project.State
	}{
		{name: "a fix", next: fixed, runs: fixed, want: project.Succeeded},
		{name: "another failure", next: shop(app("web", "crash", replicas(2))), runs: good, want: project.RolledBack},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(good, project.Succeeded)
				stuck := c.apply(shop(app("web", "hang", replicas(2))))
				written := c.service("web").Revision

				c.upgrade(func(tx store.WriteTx) error {
					rec := ledger.Load(tx, stuck.ID)
					rec.Before, rec.Seen = nil, nil
					rec.Save(tx)
					return nil
				})

				c.await(stuck, project.Failed, "the upgrade has ended it")
				if c.service("web").Revision != written {
					c.Error("the upgrade has written the service")
				}

				c.deploy(tt.next, tt.want)
				c.is(tt.runs)
			})
		})
	}
}

func TestDeployOfThePreviousReleaseGoesOnAfterAnUpgrade(t *testing.T) {
	inCluster(t, func(c *cluster) {
		good := shop(app("web", "v1", replicas(2)))
		c.deploy(good, project.Succeeded)
		stuck := c.apply(shop(app("web", "hang", replicas(2))))

		c.upgrade(func(store.WriteTx) error { return nil })

		c.await(stuck, project.RolledBack)
		c.is(good)
	})
}
