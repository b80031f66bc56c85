package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/migrate"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// runOneOff starts a command like a spec. It never ends.
func (c *cluster) runOneOff(like swarm.ServiceSpec) *store.Service {
	spec := swarm.ServiceSpec{Annotations: named("run"), TaskTemplate: ledger.Clone(like.TaskTemplate), Mode: swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}}
	spec.Labels[oneoff.Label] = like.Name
	spec.TaskTemplate.ContainerSpec.Image = "hang"

	c.send(project.Service{Spec: spec})
	time.Sleep(time.Second)
	return c.service("run")
}

func (c *cluster) wantUntouched(job *store.Service) {
	c.Helper()
	if now := c.service("run"); now == nil || now.Id != job.Id || now.Revision != job.Revision {
		c.Fatal("the one-off command was removed or written")
	}
}

func TestOneOffCommandOutlivesDeploys(t *testing.T) {
	version := func(image, secret string) project.Project {
		return withSecret(shop(app("web", image, usesKey)), secret)
	}

	for _, tt := range []struct {
		name string
		act  func(*cluster)
	}{
		{name: "no change", act: func(c *cluster) { c.is(version("v2", "old")) }},
		{name: "a new secret", act: func(c *cluster) { c.deploy(version("v3", "new"), project.Succeeded) }},
		{name: "its service and secret leave the file", act: func(c *cluster) { c.deploy(shop(app("db", "v1")), project.Succeeded) }},
		{name: "a failed deploy", act: func(c *cluster) { c.deploy(version("crash", "old"), project.RolledBack) }},
		{name: "a rollback", act: func(c *cluster) {
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(version("v1", "old"), project.Succeeded)
				c.deploy(version("v2", "old"), project.Succeeded)
				job := c.runOneOff(*c.service("web").Spec)

				tt.act(c)
				c.wantUntouched(job)

				isNote := func(n project.PlanNotice) bool {
					return n.Severity == project.Informs && strings.Contains(n.Text, job.Name)
				}
				if plan := c.plan(version("v4", "old")); !slices.ContainsFunc(plan.Notices, isNote) {
					c.Errorf("the plan does not note the command: %s", ledger.Encode(plan))
				}
				c.removeShop(3, 0)
			})
		})
	}
}

func TestOneOffCommandInAStoredRevision(t *testing.T) {
	inCluster(t, func(c *cluster) {
		first := c.deploy(shop(app("web", "v1")), project.Succeeded)
		job := c.runOneOff(*c.service("web").Spec)

		var stored ledger.Revision
		c.store.View(func(tx store.ReadTx) { stored = ledger.Revisions.Get(tx, first.ID).Value })
		stored.Services[job.Name] = ledger.Service{ID: job.Id, Spec: job.Spec}
		storetest.Commit(c, c.store, ledger.Revisions.Put(first.ID, stored))
		c.must(nil, migrate.Run(c.Context(), c.store))

		if second := c.deploy(shop(app("web", "v2")), project.Succeeded); second.Revision != 2 {
			c.Errorf("the next deploy is %s: the command was taken for an update by hand", second.ID)
		}
		if changes := ask[[]project.Change](c, "GET /skein/stacks/{id}/diff", "shop", nil); len(changes) != 1 {
			c.Errorf("want only web to differ: %s", ledger.Encode(changes))
		}

		c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: job.Id}))
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		if c.service("run") != nil {
			c.Error("the rollback has run the command again")
		}
	})
}
