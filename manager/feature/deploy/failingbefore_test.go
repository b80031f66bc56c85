package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/reason"
)

// besideWorker is a stack whose worker crashes without the service db. A release changes both web and the worker.
func besideWorker(release string, workerOptions ...option) project.Project {
	env := with(`"TaskTemplate":{"ContainerSpec":{"Env":["V=%s"]}}`, release)
	return shop(app("web", release), app("worker", "client", append(workerOptions, env)...))
}

func (c *cluster) deployWithDatabase(p project.Project) {
	c.send(app("db", "pg"))
	time.Sleep(time.Minute)
	p.Prune = false
	c.deploy(p, project.Succeeded)
}

func (c *cluster) breakWorker() {
	db := c.service("db")
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error { ledger.RemoveService(tx, db); return nil }))
	time.Sleep(time.Minute)
}

func (c *cluster) wantWebImage(want string) {
	c.Helper()
	if got := c.service("web").Spec.TaskTemplate.ContainerSpec.Image; got != want {
		c.Fatalf("web has the image %s, want %s", got, want)
	}
}

func TestDeployBesideAFailingService(t *testing.T) {
	web := app("web", "v2")
	worker := app("worker", "crash")
	webAfter := func(condition string) project.Service { return app("web", "v2", after("worker", condition)) }
	crashOnce := func(c *cluster) { c.endTask(c.newestTask("worker"), reason.ByApp, time.Second) }
	leaveBroken := func(c *cluster) {
		c.deploy(shop(app("web", "v1"), app("worker", "sick", with(`"UpdateConfig":{"FailureAction":"pause"}`))), project.Failed)
		time.Sleep(time.Minute)
	}
	cases := []struct {
		name     string
		instead  func(*cluster) // of breaking the worker
		next     project.Project
		want     project.State
		web      string
		ran      string
		timesOut bool
	}{
		{name: "it still fails", next: shop(web, worker), want: project.Failed, web: "v2"},
		{name: "it is unchanged", next: shop(web, besideWorker("v1").Services[1]), want: project.Failed, web: "v2"},
		{name: "it is cured", next: shop(web, app("worker", "v2")), want: project.Succeeded, web: "v2"},
		{name: "it hangs", next: shop(web, app("worker", "hang")), want: project.Failed, web: "v2", timesOut: true},
		{name: "it pauses", next: besideWorker("v2", onFailure("pause")), want: project.Failed, web: "v2"},
		{name: "it continues", next: besideWorker("v2", onFailure("continue")), want: project.Failed, web: "v2"},
		{name: "it rolls itself back", next: besideWorker("v2", onFailure("rollback")), want: project.Failed, web: "v2"},
		{name: "web crashes too", next: besideWorker("crash"), want: project.RolledBack, web: "v1"},
		{name: "web hangs", next: besideWorker("hang"), want: project.RolledBack, web: "v1", timesOut: true},
		{name: "web needs it started", next: shop(webAfter(project.Started), app("worker", "missing")), want: project.Failed, web: "v2"},
		{name: "web needs it healthy", next: shop(webAfter(project.Healthy), app("worker", "sick")), want: project.Failed, web: "v1"},
		{name: "a hook follows", next: shop(web, worker, app("job", "v2", hook("after"))), want: project.Failed, web: "v2", ran: "job complete"},
		{name: "a hook fails before", next: shop(web, worker, app("job", "crash", hook("before"))), want: project.RolledBack, web: "v1"},
		{name: "a hook fails after", next: shop(web, worker, app("job", "crash", hook("after"))), want: project.RolledBack, web: "v1"},
		{name: "it has crashed once", instead: crashOnce, next: shop(web, worker), want: project.RolledBack, web: "v1"},
		{name: "a failed deploy has broken it", instead: leaveBroken, next: shop(web, worker), want: project.RolledBack, web: "v1"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deployWithDatabase(besideWorker("v1"))
				if tc.instead != nil {
					tc.instead(c)
				} else {
					c.breakWorker()
				}
				warned := slices.ContainsFunc(c.plan(tc.next).Warnings, func(text string) bool { return strings.Contains(text, "why shop_worker") })
				if warned != (tc.instead == nil) {
					c.Errorf("the plan warns of the worker: %v", warned)
				}
				began := time.Now()
				d := c.deploy(tc.next, tc.want)
				if took := time.Since(began); (took >= drive.MaxStall) != tc.timesOut {
					c.Errorf("the verdict took %s", took)
				}
				c.wantWebImage(tc.web)
				if runs := c.takeRuns(); !strings.Contains(runs, tc.ran) {
					c.Errorf("these ran: %s", runs)
				}
				if tc.want == project.Failed {
					c.await(d, project.Failed, "It was already failing")
					time.Sleep(time.Minute)
					verdict := project.RolledBack
					if tc.timesOut {
						verdict = project.Failed // the worker hangs in the rollback too
					}
					c.deploy(besideWorker("crash"), verdict, "Rolling back: service shop_web")
					c.wantWebImage(tc.web)
				}
			})
		})
	}
}

func TestRollbacksAfterFixesBesideAFailingService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deployWithDatabase(besideWorker("v1", replicas(2)))
		c.breakWorker()
		c.deploy(besideWorker("v2", replicas(2)), project.Failed)
		c.deploy(besideWorker("crash", replicas(2)), project.RolledBack)
		c.deploy(besideWorker("v3", replicas(2)), project.Failed)
		c.wantWebImage("v3")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Failed)
		c.wantWebImage("v2")

		// The revision before that has the database, which cures the worker. No depends_on orders the two, so with random
		// delays a new worker could crash before the database runs, and rightly fail the rollback.
		c.mu.Lock()
		c.reportDelay = 100 * time.Millisecond
		c.mu.Unlock()
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		c.wantWebImage("v1")
	})
}

func TestVariablesStayBesideAFailingService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := c.fromFiles("a", "old")
		p.Services = append(p.Services, app("worker", "client", usesKey))
		c.deployWithDatabase(p)
		c.breakWorker()
		before := c.appRecord().Version
		outcome := ask[project.VariableOutcome](c, post+"variables", "shop", settingOf("PASS", "new"))
		c.await(*outcome.Deploy, project.Failed, "shop_worker was already failing")
		c.webHas("a x1 [URL=pg://new@db] new")
		if writes := c.appRecord().Version - before; writes != 1 {
			c.Errorf("the variables were written %d times, want once", writes)
		}
	})
}
