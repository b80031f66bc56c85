package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// twoReleases are revisions 1 and 2, both of the stack and of web.
const twoReleases = "deploy a failure=rollback; deploy b failure=rollback; "

func TestARollbackAfterAnAutomaticOne(t *testing.T) {
	for _, row := range []struct{ name, script, want string }{
		{"of the service", "update sick; service-rollback", "b"},
		{"of the service, twice", "update sick; service-rollback; service-rollback", "a"},
		{"of the stack", "update sick; rollback", "b"},
		{"of the stack, twice", "update sick; rollback; rollback; no-rollback", "a"},
		{"Docker's", "update sick; docker-rollback", "b"},
		{"Docker's counts as the first", "update sick; docker-rollback; service-rollback", "a"},
		{"the service's counts for its stack", "update sick; service-rollback; rollback", "a"},
		{"the release was an update too", "update c; update sick; rollback", "c"},
		{"each failure counts anew", "update sick; rollback; update crash; rollback", "b"},
		{"two failures are one stop", "update sick; update crash; service-rollback; service-rollback", "a"},
		{"the service after settings", "update sick; scale 3; rotate; restart; service-rollback", "b"},
		{"the stack after settings", "update sick; scale 3; rotate; restart; rollback", "b"},
		{"the service after a later update", "update sick; update c; service-rollback; service-rollback", "a"},
		{"the stack after a later update", "update sick; update c; rollback; rollback", "a"},
		{"the service after a later deploy", "update sick; deploy c; service-rollback", "b"},
		{"the stack after a later deploy", "update sick; deploy c; rollback; rollback", "a"},
		{"the service after its stack has gone on", "update c; update sick; rollback; rollback; service-rollback", "a"},
		{"the service after a deploy", "deploy sick; service-rollback", "b"},
		{"the stack after a deploy", "deploy sick; rollback", "b"},
		{"the stack after a deploy, twice", "deploy sick; rollback; rollback", "a"},
		{"the stack after a deploy that has only added a service", "deploy b failure=rollback db=sick; rollback", "b"},
		{"the restored version stays good", "update sick; rollback; deploy c; rollback", "b"},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(twoReleases + row.script)
				c.wantImageOf("web", row.want)
			})
		})
	}
}

func TestTheFirstRollbackSaysWhatASecondWouldDo(t *testing.T) {
	ofService := func(c *cluster) []string {
		web := c.service("web")
		reply, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: "previous"})
		c.must(reply, err)
		return reply.Warnings
	}
	ofStack := func(c *cluster) []string {
		started := ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{})
		c.await(started, project.Succeeded)
		return started.Warnings
	}

	const oneRelease = "deploy b failure=rollback; "
	for _, row := range []struct {
		name, releases string
		rollBack       func(*cluster) []string
		want           string
	}{
		{"service", twoReleases, ofService, `to revision 1, run "skein rollback shop_web"`},
		{"stack", twoReleases, ofStack, `to revision 1, run "skein rollback shop"`},
		{"service with one release", oneRelease, ofService, "no earlier good version"},
		{"stack with one release", oneRelease, ofStack, "no earlier good revision"},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(row.releases + "update sick")
				before := c.runningTasksOf("web")

				warnings := row.rollBack(c)
				time.Sleep(time.Minute)

				if !slices.ContainsFunc(warnings, func(text string) bool { return strings.Contains(text, row.want) }) {
					c.Errorf("the rollback warns %q, want %q", warnings, row.want)
				}
				if now := c.runningTasksOf("web"); len(now) == 0 || !slices.Equal(now, before) {
					c.Errorf("the tasks were %v, and are %v", before, now)
				}
			})
		})
	}
}

func TestANamedTargetIsObeyedAfterAnAutomaticRollback(t *testing.T) {
	for _, row := range []struct {
		name string
		to   uint64
		want string
	}{
		{"the release before", 1, "a"},
		{"the restored release", 2, "b"},
	} {
		t.Run("service/"+row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(twoReleases + "update sick")
				web := c.service("web")
				c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, Rollback: "revision", RollbackTo: row.to}))
				c.wantImageOf("web", row.want)
			})
		})
		t.Run("stack/"+row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(twoReleases + "update sick")
				c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: row.to}), project.Succeeded)
				c.wantImageOf("web", row.want)
			})
		})
	}
}

func TestARollbackAfterARotationThatWasRolledBack(t *testing.T) {
	for _, verb := range []string{"rollback", "service-rollback"} {
		t.Run(verb, func(t *testing.T) {
			withProxies(t, 5, func(p *proxies) {
				s := p.establishKeyed(false, onFailure("rollback"))
				p.play("update v2")
				s.rotateTo("wrong")
				s.wantVerdict(project.RolledBack)
				s.changeLeader(time.Minute)

				p.play(verb)
				p.wantImageOf("web", "v2")
				s.wantServed("old")

				p.play(verb)
				p.wantImageOf("web", "v1")
			})
		})
	}
}

func TestARollbackOfAStackAfterTwoUpdates(t *testing.T) {
	type update struct{ service, image string }
	good, bad := update{"worker", "c"}, update{"web", "sick"}

	for _, row := range []struct {
		name          string
		first, second update
		apart         time.Duration
		wantWorker    string
	}{
		{"the good one first", good, bad, time.Minute, "b"},
		{"the bad one first", bad, good, time.Minute, "b"},
		{"side by side", bad, good, time.Millisecond, "b"},
		{"the good one is an earlier release", good, bad, time.Hour, "c"},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, image := range []string{"a", "b"} {
					c.deploy(shop(app("web", image, onFailure("rollback")), app("worker", image)), project.Succeeded)
				}
				time.Sleep(time.Minute)

				c.updateImage(row.first.service, row.first.image)
				time.Sleep(row.apart)
				c.updateImage(row.second.service, row.second.image)
				time.Sleep(time.Minute)

				c.play("rollback")
				c.wantImageOf("web", "b")
				c.wantImageOf("worker", row.wantWorker)
			})
		})
	}
}

func TestTheFirstRollbackWaitsForTheAutomaticOne(t *testing.T) {
	ofService := func(c *cluster) {
		c.play("service-rollback &")
		for !ask[project.ServiceVerdict](c, "GET /skein/updates/{id}", "shop_web?change=rollback&wait=1", nil).State.Done() {
		}
	}
	ofStack := func(c *cluster) { c.play("rollback &") }
	isBack := func(c *cluster) bool { return len(c.runningTasksOf("web")) == 1 }

	for _, row := range []struct {
		name     string
		rollBack func(*cluster)
	}{{"service", ofService}, {"stack", ofStack}} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, image := range []string{"a", "b"} {
					c.deploy(shop(app("web", image, onFailure("rollback"), with(`"UpdateConfig":{"Order":"stop-first"}`))), project.Succeeded)
				}
				c.play("update sick &")
				for c.service("web").Spec.TaskTemplate.ContainerSpec.Image == "sick" {
					time.Sleep(time.Millisecond)
				}
				if isBack(c) {
					c.Fatal("the automatic rollback is over already")
				}

				row.rollBack(c)

				c.wantImageOf("web", "b")
				if !isBack(c) {
					c.Error("the rollback has ended before the service is back")
				}
			})
		})
	}
}

// runningTasksOf returns their ids.
func (c *cluster) runningTasksOf(service string) (ids []string) {
	serviceID := c.service(service).Id
	c.store.View(func(tx store.ReadTx) {
		for _, task := range tx.TasksByService(serviceID) {
			if task.State == api.TaskRunning {
				ids = append(ids, task.ID)
			}
		}
	})
	return ids
}
