package deploy

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"

	"skein/manager/api"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/manager/store/storetest"
)

func isRunning(t *store.Task) bool { return t.State == api.TaskRunning }

// databaseRuns is what tasks of the image "client" need. Otherwise they exit.
func databaseRuns(tx store.ReadTx) bool {
	db := tx.ServiceByName("shop_db")
	return db != nil && slices.ContainsFunc(tx.TasksByService(db.Id), isRunning)
}

// becomeHealthy ends the start of a service with the image "hang".
func (c *cluster) becomeHealthy(name string) {
	t := c.newestTask(name)
	report := &api.TaskReport{TaskId: t.ID, NodeId: t.NodeID, State: uint32(api.TaskRunning)}
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
}

func TestExitsWhileADependencyStarts(t *testing.T) {
	needsDB := after("db", project.Started)
	restart := func(condition string) option {
		return with(`"TaskTemplate":{"RestartPolicy":{"Condition":%q,"Delay":1000000}}`, condition)
	}
	for name, tc := range map[string]struct {
		client  project.Service
		timeout time.Duration
		want    project.State
	}{
		"an update":               {client: app("web", "client", needsDB), want: project.Succeeded},
		"start-first":             {client: app("web", "client", needsDB, onFailure("rollback")), want: project.Succeeded},
		"a new service":           {client: app("new", "client", needsDB), want: project.Succeeded},
		"a job":                   {client: app("job", "client", needsDB, restart("on-failure"), with(`"Mode":{"ReplicatedJob":{}}`)), want: project.Succeeded},
		"through another service": {client: app("web", "client", after("pool", project.Started)), want: project.Succeeded},
		"no back-off":             {client: app("web", "client", needsDB, restart("any")), timeout: 95 * time.Second, want: project.Succeeded},
		"the timeout holds":       {client: app("web", "client", needsDB), timeout: time.Minute, want: project.RolledBack},
		"no depends_on":           {client: app("web", "client"), want: project.RolledBack},
		"no restart":              {client: app("web", "client", needsDB, restart("none")), want: project.RolledBack},
		"a broken version":        {client: app("web", "crash", needsDB), want: project.RolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1")), project.Succeeded)
				p := shop(app("db", "hang"), app("pool", "v1", needsDB), tc.client)
				p.Timeout = tc.timeout
				d := c.apply(p)
				time.Sleep(80 * time.Second)
				c.resign()
				c.elect()
				if c.service("db") != nil {
					c.becomeHealthy("db")
				}
				c.await(d, tc.want)
			})
		})
	}
}

func TestNewDependencyWithoutHealthCheckGetsTime(t *testing.T) {
	checked := with(`"TaskTemplate":{"ContainerSpec":{"Healthcheck":{"Test":["CMD","true"]}}}`)
	for name, tc := range map[string]struct {
		before []project.Service
		db     project.Service
		waits  bool
	}{
		"new":                      {db: app("db", "v1"), waits: true},
		"new, with a health check": {db: app("db", "v1", checked)},
		"updated":                  {before: []project.Service{app("db", "v1")}, db: app("db", "v2")},
		"of the deploy before":     {before: []project.Service{app("db", "v1")}, db: app("db", "v1")},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(append(tc.before, app("web", "v1"))...), project.Succeeded)
				began := time.Now()
				c.deploy(shop(tc.db, app("web", "crash", after("db", project.Started))), project.RolledBack)
				if took := time.Since(began); (took > 30*time.Second) != tc.waits {
					c.Errorf("the crashes counted after %v", took)
				}
			})
		})
	}
}

func TestCrashLoopExcusesNothing(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("db", "v1"), app("web", "v1", after("db", project.Started), onFailure("pause"))), project.Succeeded)
		c.send(app("db", "sick", with(`"UpdateConfig":{"FailureAction":"continue"}`)))
		time.Sleep(time.Minute)
		c.send(app("web", "client"))
		time.Sleep(time.Minute)
		if web := c.service("web"); !servicestatus.IsPaused(web) {
			c.Errorf("the update goes on: %v", web.UpdateStatus)
		}
	})
}

func TestDependsOnIsNoChangeOfAService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		db, migrate := app("db", "v1"), app("migrate", "v1", hook("before"))
		c.deploy(shop(db, migrate, app("web", "v1")), project.Succeeded)
		c.takeRuns()
		c.deploy(shop(db, migrate, app("web", "v1", after("db", project.Started))), project.Succeeded)
		if ran := c.takeRuns(); ran != "" || c.service("web").Revision != 1 {
			c.Errorf("web has revision %d, and this ran: %s", c.service("web").Revision, ran)
		}
		c.deploy(shop(db, migrate, app("web", "crash")), project.RolledBack)
		c.store.View(func(tx store.ReadTx) {
			if graph := dependson.Of(tx, "shop"); !reflect.DeepEqual(graph, dependson.Graph{"shop_web": {"shop_db"}}) {
				c.Errorf("after the rollback: %v", graph)
			}
		})
	})
}

func TestRemovalTakesDependantsFirst(t *testing.T) {
	// The worker's node reports nothing, so its task does not end.
	withSlowWorker := func(test func(*cluster)) {
		inCluster(t, func(c *cluster) {
			c.deploy(shop(app("db", "v1"), app("other", "v1"), app("worker", "v1", after("db", project.Started))), project.Succeeded)
			node := c.newestTask("worker").NodeID
			c.mu.Lock()
			c.silent = map[string]bool{node: true}
			c.mu.Unlock()
			test(c)
		})
	}
	withSlowWorker(func(c *cluster) {
		interrupted, cancel := context.WithTimeout(c.Context(), dependantsWait/2)
		defer cancel()
		if _, err := c.routes[removeRoute](interrupted, feature.Request{Ref: "shop"}); err == nil || c.service("db") == nil {
			c.Fatalf("the removal has not waited for the worker: %v", err)
		}
		c.removeShop(1, 0)
	})
	withSlowWorker(func(c *cluster) {
		began := time.Now()
		c.removeShop(3, 0)
		if took := time.Since(began); took != dependantsWait {
			c.Errorf("the removal took %v", took)
		}
	})
}

func aliased(aliases ...string) option {
	return with(`"TaskTemplate":{"Networks":[{"Target":"shop_net","Aliases":%s}]}`, ledger.Encode(aliases))
}

func networkedShop(services ...project.Service) project.Project {
	p := shop(services...)
	p.Networks = []network.CreateRequest{{Name: "shop_net", Driver: "overlay", Labels: named("net").Labels}}
	return p
}

func TestWaitingServiceKeepsItsFirstAddress(t *testing.T) {
	ways := map[string]func(*cluster, project.Deploy, project.Project){
		"in its turn": func(c *cluster, first project.Deploy, _ project.Project) {
			c.becomeHealthy("db")
			c.await(first, project.Succeeded)
		},
		"after a failure": func(c *cluster, first project.Deploy, fixed project.Project) {
			c.await(first, project.Failed)
			c.deploy(fixed, project.Succeeded)
		},
		"superseded": func(c *cluster, _ project.Deploy, fixed project.Project) {
			fixed.Supersede = true
			c.deploy(fixed, project.Succeeded)
		},
		"by Docker's client": func(c *cluster, first project.Deploy, fixed project.Project) {
			c.await(first, project.Failed)
			c.send(fixed.Services[1])
			time.Sleep(time.Minute)
		},
	}
	for way, finish := range ways {
		for _, mode := range []string{"Replicated", "Global"} {
			t.Run(way+"/"+mode, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					web := app("web", "v1", aliased("web"), port(80), after("db", project.Healthy), with(`"Mode":{%q:{}}`, mode))
					first := c.apply(networkedShop(app("db", "hang"), web))
					waiting := c.service("web")
					time.Sleep(time.Minute)
					if ran := c.takeRuns(); ran != "" || len(waiting.Vips) != 1 || len(waiting.Ports) != 0 {
						c.Fatalf("%q ran, and the waiting service is %v", ran, waiting)
					}
					byHand := &api.UpdateRequest{Ref: waiting.Id, Version: waiting.Meta.Version, SpecJson: waiting.SpecJson}
					if _, err := c.control.UpdateService(c.Context(), byHand); err == nil {
						c.Error("a placeholder can be updated by hand")
					}

					finish(c, first, networkedShop(app("db", "v1"), web))
					svc := c.service("web")
					sameAddress := slices.ContainsFunc(svc.Vips, func(v *api.VIP) bool { return v.Addr4 == waiting.Vips[0].Addr4 })
					if svc.Id != waiting.Id || !sameAddress || !isRunning(c.newestTask("web")) {
						c.Errorf("the service was %v, and is %v", waiting, svc)
					}
					c.store.View(func(tx store.ReadTx) {
						if svc.Previous != nil || lineage.LastGood(tx, svc) != nil || len(ledger.UnstoredUpdates(tx, "shop")) > 0 {
							c.Error("the placeholder counts as a version")
						}
					})
					back := &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version, Rollback: "revision", RollbackTo: 1}
					if _, err := c.control.UpdateService(c.Context(), back); err == nil {
						c.Error("the service was rolled back to its placeholder")
					}
				})
			})
		}
	}
}

func TestPlaceholderLeavesNoTrace(t *testing.T) {
	inCluster(t, func(c *cluster) {
		good := networkedShop(app("old", "v1", aliased("api")))
		c.deploy(good, project.Succeeded)
		bad := networkedShop(app("db", "hang"), app("new", "v1", aliased("new", "api"), after("db", project.Healthy)))
		d := c.apply(bad)
		if aliases := c.service("new").Spec.TaskTemplate.Networks[0].Aliases; !slices.Equal(aliases, []string{"new"}) {
			c.Errorf("it answers for %v beside the service that it replaces", aliases)
		}
		c.await(d, project.RolledBack)
		if c.service("new") != nil {
			c.Error("the rollback has left it")
		}
		bad.NoRollback = true
		c.deploy(bad, project.Failed)
		if !placeholder.Is(c.service("new").Spec) {
			c.Error("it has had its turn")
		}
		c.deploy(good, project.Succeeded)
		if c.service("new") != nil {
			c.Error("a file without it has left it")
		}
	})
}
