package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/volumegroup"
	"skein/manager/store"
	"skein/runtime/reason"
)

func severities(plan project.Plan) (list []project.Severity) {
	for _, n := range plan.Notices {
		list = append(list, n.Severity)
	}
	return list
}

func TestAPlanLeadsWithWhatMatters(t *testing.T) {
	inCluster(t, func(c *cluster) {
		db := app("db", "postgres", binds("/p/a:/a", "/p/b:/b", "/p/www:/www"), with(`"EndpointSpec":{"Ports":[{"PublishedPort":5433,"TargetPort":5432}]}`))
		plan := c.plan(bound(db, found("/p/a"), found("/p/b"), project.Bind{Path: "./www", Source: "/p/www", Relative: true, Why: "it is too large"}))
		if !slices.Equal(severities(plan), []project.Severity{project.Warns, project.Informs, project.Informs}) || len(plan.Warnings) != 3 {
			c.Errorf("notices: %v", plan.Notices)
		}
		created := plan.Changes[len(plan.Changes)-1]
		if created.Image != "postgres" || !slices.Equal(created.Ports, []string{"5433:5432/tcp (only on 127.0.0.1)"}) || !plan.Volumes[0].NoBackup {
			c.Errorf("plan: %s", ledger.Encode(plan))
		}
	})
}

func TestAStateIsReportedOnce(t *testing.T) {
	const ofState = "Docker's data directory"
	version := func(image string) project.Project { return shop(app("web", image, binds("/var/lib/docker:/in:ro"))) }

	for _, test := range []struct {
		name    string
		between func(*cluster) // after the first deploy
		isShown bool
	}{
		{name: "the next deploy", between: func(*cluster) {}},
		{name: "after an unchanged deploy", between: func(c *cluster) { c.deploy(version("v1"), project.Succeeded) }},
		{name: "after a deploy that was rolled back", between: func(c *cluster) { c.deploy(shop(app("web", "crash")), project.RolledBack) }},
		{name: "after scaling by hand", between: func(c *cluster) { c.editService("web", replicas(2)) }},
		{name: "the state returns", isShown: true, between: func(c *cluster) { c.deploy(shop(app("web", "v1")), project.Succeeded) }},
		{name: "after a removal", isShown: true, between: (*cluster).removeServices},
		{name: "after a rollback by hand", isShown: true, between: func(c *cluster) {
			c.deploy(version("v2"), project.Succeeded)
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				isOfState := func(text string) bool { return strings.Contains(text, ofState) }
				if first := c.deploy(version("v1"), project.Succeeded); !slices.ContainsFunc(first.Warnings, isOfState) {
					c.Fatalf("the first deploy warns of %q", first.Warnings)
				}
				test.between(c)

				notices := c.plan(version("v3")).Notices
				if len(notices) != 1 || notices[0].Routine == test.isShown {
					c.Errorf("the plan has %+v", notices)
				}

				deploy := c.deploy(version("v3"), project.Succeeded)
				if slices.ContainsFunc(deploy.Warnings, isOfState) != test.isShown {
					c.Errorf("the deploy warns of %q", deploy.Warnings)
				}
			})
		})
	}
}

func TestAnEventIsReportedEachTime(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		c.runOneOff(*c.service("web").Spec)

		for _, image := range []string{"v2", "v3"} {
			if deploy := c.deploy(shop(app("web", image)), project.Succeeded); len(deploy.Warnings) != 1 {
				c.Errorf("the deploy of %s warns of %q", image, deploy.Warnings)
			}
		}
	})
}

func TestAPlanNamesTheRouteThatItOpens(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(fileWithPolicies("web:a routes.3=a.test routes.3.allow=::1"), project.Succeeded)
		c.is(fileWithPolicies("web:a routes.0.host=a.test"))
		plan := c.plan(fileWithPolicies("web:a routes.3=a.test routes.3.allow=off"))
		if !slices.Equal(severities(plan), []project.Severity{project.Exposes}) || !strings.HasSuffix(plan.Changes[0].Fields[0].Title, " of route a.test") {
			c.Errorf("plan: %s", ledger.Encode(plan))
		}
	})
}

func TestAProxyRunsWithItsApps(t *testing.T) {
	socket, announced := binds(volumegroup.DockerSocket+":/s:ro"), with(`"TaskTemplate":{"ContainerSpec":{"Env":["VIRTUAL_HOST=a.test"]}}`)
	joined := with(`"TaskTemplate":{"Networks":[{"Target":"shop_default"}]}`)
	file := func(image string, more ...option) project.Project {
		p := shop(app("proxy", "v1", mounts(), joined, socket), app("web", image, append(more, mounts(), joined)...))
		p.Networks = []network.CreateRequest{{Name: "shop_default", Driver: "overlay", Labels: named("default").Labels}}
		return p
	}
	inCluster(t, func(c *cluster) {
		c.deploy(file("v1", announced), project.Succeeded)
		c.is(file("v1", announced))
		if nodes := c.nodes(); len(nodes) != 1 {
			c.Errorf("the tasks are on %v", nodes)
		}
	})
	inCluster(t, func(c *cluster) { // They run apart already, as an earlier release has left them.
		c.deploy(file("v1", replicas(2)), project.Succeeded)
		published := with(`"EndpointSpec":{"Ports":[{"PublishedPort":81,"TargetPort":80}]}`)
		if plan := c.plan(file("v2", announced, replicas(2), published)); atStake(plan) != "" {
			c.Errorf("an app with its own port: %v", plan.Notices)
		}
		if plan := c.plan(file("v2", announced, replicas(2))); atStake(plan) != "shop_web" {
			c.Errorf("an app that needs the proxy: %v", plan.Notices)
		}

		c.deployAllowing(file("v2", announced, replicas(2)), project.Succeeded, "shop_web")
		c.is(file("v2", announced, replicas(2)))
		c.deploy(file("v3", announced, replicas(2)), project.Succeeded)
	})
}

func TestUnhealthyReplicasAreNoLackOfRoom(t *testing.T) {
	for _, slots := range [][]uint64{{1, 2}, {2, 1}, {1, 2, 3}, {2, 3, 1}, {3, 1, 2}} {
		inCluster(t, func(c *cluster) {
			web := func(image string) project.Project {
				return shop(app("web", image, replicas(len(slots)), onFailure("rollback")))
			}
			c.deploy(web("v1"), project.Succeeded)
			c.mu.Lock()
			c.silent = map[string]bool{"n0": true, "n1": true, "n2": true, "n3": true} // So the replacement on trial never starts.
			c.mu.Unlock()
			for _, slot := range slots {
				c.turnUnhealthy(c.service("web").Id, slot)
			}
			time.Sleep(time.Second)
			if plan := c.plan(web("v2")); plan.Changes[0].StopFirst || !plan.Fits() {
				c.Errorf("unhealthy in the order %v: %s", slots, ledger.Encode(plan))
			}
		})
	}
}

func (c *cluster) turnUnhealthy(serviceID string, slot uint64) {
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		task := tx.TasksBySlot(serviceID, slot, "")[0]
		why := reason.Reason{Code: reason.Other, Check: reason.CheckUnhealthy}
		report := &api.TaskReport{TaskId: task.ID, NodeId: task.NodeID, State: uint32(api.TaskRunning), Err: "unhealthy", Reason: why.Encode()}
		tx.Add(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
		return nil
	}))
}

func TestImagesThatAManagerNamedNeedNoWarning(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			for _, image := range []string{"redis:1", "nginx:1", "shop-api:1"} {
				name := &api.ImageNameRecord{Name: "docker.io/library/" + image, Digest: "sha256:" + strings.Repeat("a", 64), NodeId: "n0", ByManager: true}
				tx.Add(&api.Change{Kind: &api.Change_PutImageName{PutImageName: name}})
			}
			return nil
		}))
		warnings := c.plan(shop(app("a", "redis:1"), app("b", "redis:1"), app("web", "nginx:1"), app("api", "shop-api:1"))).Warnings
		if len(warnings) > 0 {
			c.Errorf("got %q", warnings)
		}
	})
}
