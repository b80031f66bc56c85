package deploy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/webhook"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
	"skein/manager/store/versions"
)

func TestBadVersionRollsTheStackBack(t *testing.T) {
	for image, texts := range map[string][]string{
		"crash":   {`"ExitCode":3`, "line 11", "line 30", `"EarlierError":"NameError: no constant Missing in postgres://shop:(hidden)@db"`},
		"sick":    {`"ExitCode":137`, "unhealthy", "health check"},
		"missing": {"no such image"},
		"exit":    {`"ExitCode":0`},
		"hang":    {"no progress for 10m", "line 30"},
	} {
		for _, action := range []string{"", "rollback"} {
			t.Run(image+action, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					good := withSecret(shop(app("web", "v1", replicas(3), onFailure(action)), app("api", "v1", usesKey, onFailure("")), app("old", "v1", port(80))), "one")
					c.deploy(good, project.Succeeded)
					d := c.apply(withSecret(shop(app("web", image, replicas(3), onFailure(action), after("api", project.Healthy)),
						app("api", "v2", usesKey, onFailure("")), app("new", "v1", port(80))), "two"))
					for range 80 {
						if time.Sleep(50 * time.Millisecond); c.observe().tasks[[2]string{"shop_api", "1"}][0] == "" {
							c.Fatal("a healthy start-first service has no task")
						}
					}
					d = c.await(d, project.RolledBack, append(texts, `"Service":"shop_web"`)...)
					c.is(good)
					cause := d.Cause.Message
					if action == "rollback" {
						cause = d.Cause.Task // The service has rolled back by itself, and the orchestrator's message names the task.
					}
					if st := c.service("web").UpdateStatus; st.State != "rollback_completed" || !strings.Contains(st.Message, cause) && image != "hang" {
						c.Errorf("the status has lost the cause: %v", st)
					}
					c.store.View(func(tx store.ReadTx) {
						if !strings.Contains(string(ledger.Encode(decision.List(tx))), d.ID) {
							c.Error("the rollback is no decision")
						}
					})
				})
			})
		}
	}
}

func TestFailureWithoutRollback(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "crash")), project.Failed, "no good revision", `"ExitCode":3`)
		c.deploy(shop(app("web", "crash")), project.Failed) // nothing to do is not success
		good := shop(app("web", "v1"))
		c.deploy(good, project.Succeeded)
		c.deploy(shop(app("web", "crash", onFailure("pause"))), project.Failed, "failure_action: pause")
		c.deploy(shop(app("web", "sick", onFailure("continue"))), project.Failed, "failure_action: continue")
		c.deploy(shop(app("web", "crash", with(`"Labels":{"skein.freeze":"on"}`))), project.Failed, "frozen")
		c.deploy(shop(app("web", "sick")), project.RolledBack)
		c.is(good) // not what was there before that deploy

		c.send(app("web", "crash"))
		time.Sleep(10 * time.Second)
		c.deploy(shop(app("web", "sick")), project.RolledBack)
		c.is(good) // nor a failed update by hand

		late := shop(app("web", "missing"))
		late.NoRollback = true
		c.deploy(late, project.Failed, "turned off")
		c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"pushed"}`)}))
		c.deploy(late, project.Succeeded)

		c.send(app("broken", "crash"))
		c.deploy(shop(app("web", "v2"), app("broken", "crash")), project.Failed, "has not changed shop_broken")
	})
}

func TestChangesByOthers(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withSecret(shop(app("web", "v1", usesKey)), "x"), project.Succeeded)
		d := c.apply(shop(app("web", "crash")))
		c.must(c.control.RemoveDependency(c.Context(), &api.DependencyRequest{Kind: store.KindSecret, Ref: "shop_key"}))
		c.await(d, project.Failed, `"ExitCode":3`, "Not rolling back", "shop_key not found")

		c.deploy(shop(app("web", "v1")), project.Succeeded)
		d = c.apply(shop(app("web", "v2"), app("next", "v1", port(80), after("web", project.Healthy))))
		c.send(app("other", "v1", port(80), with(`"Labels":null`)))
		c.await(d, project.RolledBack, "in use")

		host := func(name string) option {
			return with(`"Labels":{"skein.routes.0.host":"%s.example.com","skein.routes.0.port":"80"}`, name)
		}
		d = c.apply(shop(app("web", "v2", host("a")), app("api", "v1", host("b")), app("next", "v1", host("c"), after("web", project.Healthy))))
		c.send(app("rival", "v1", with(`"Labels":null`), host("c")))
		c.await(d, project.RolledBack, "host c.example.com belongs to")

		d = c.apply(shop(app("web", "v2")))
		c.send(app("web", "hotfix"))
		c.await(d, project.Failed, "was changed during")
		c.is(shop(app("web", "hotfix")))

		d = c.apply(shop(app("web", "v3")))
		c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: "shop_web"}))
		c.await(d, project.Failed, "was removed during")
		c.is(shop())
	})
}

func withHooks(migrate, web, smoke string) project.Project {
	p := shop(app("db", "v1"), app("migrate", migrate, hook("before"), after("db", project.Healthy)), app("web", web), app("smoke", smoke, hook("after")))
	p.Notify = []string{"https://hooks.example/token"}
	return p
}

func TestHooksAndConditions(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const all = "migrate running, migrate complete, web running, smoke running"
		for i, tc := range []struct {
			p    project.Project
			want project.State
			runs string
		}{
			{withHooks("v1", "v1", "v1"), project.Succeeded, "db running, " + all + ", smoke complete"},
			{withHooks("v1", "v1", "v1"), project.Succeeded, ""},
			{withHooks("v1", "v2", "v1"), project.Succeeded, all + ", smoke complete"},
			{withHooks("crash", "v3", "v1"), project.RolledBack, "migrate running"},
			{withHooks("v2", "v3", "crash"), project.RolledBack, all + ", web running"},
			{shop(app("init", "exit"), app("a", "v1", after("init", project.Completed))), project.Succeeded, "init running, init complete, a running"},
			{shop(app("init", "exit", memory(10)), app("a", "v2", after("init", project.Completed))), project.Succeeded, "init running, init complete, a running"},
			{shop(app("slow", "hang"), app("b", "v1", after("slow", project.Started)), app("c", "v1", after("slow", project.Healthy))), project.RolledBack, "b running"},
		} {
			c.deploy(tc.p, tc.want)
			if got := c.takeRuns(); got != tc.runs {
				c.Errorf("deploy %d ran %q, want %q", i, got, tc.runs)
			}
		}
	})
}

func TestHookThatLosesItsNodeIsNotRepeated(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		p := shop(app("web", "v2"), app("migrate", "hang", hook("before")))
		node, d := c.plan(p).Changes[0].Tasks[0].To, c.apply(p)
		time.Sleep(5 * time.Second)
		storetest.Commit(c, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: node, State: "down"}}})
		c.await(d, project.RolledBack, "shop_migrate failed on node "+node)
	})
}

func TestProtectedContent(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := withSecret(shop(app("web", "v1", usesKey)), "two")
		c.deploy(withSecret(p, "one"), project.Succeeded)
		c.deploy(p, project.Succeeded)
		other := app("other", "v1", with(`"Labels":null`))
		other.Spec.TaskTemplate = c.service("web").Spec.TaskTemplate
		c.send(other)
		stored := ask[project.Stored](c, project.RouteStored, "shop", nil)
		if len(stored.Outside) != 1 {
			c.Fatalf("%s", ledger.Encode(stored))
		}
		p.Protected = store.DependencyIDs(&stored.Outside[0])[0]
		c.is(p)
		c.refuses("apply", withSecret(p, "three"), "may not change its content")
		c.refuses("rollback", project.Rollback{Options: p.Options}, "may not change its content")
	})
}

func TestLeaderChanges(t *testing.T) {
	for image, want := range map[string]project.State{"v2": project.Succeeded, "crash": project.RolledBack} {
		for _, term := range []time.Duration{130 * time.Millisecond, 700 * time.Millisecond, 3 * time.Second} {
			inCluster(t, func(c *cluster) {
				c.deploy(withHooks("v1", "v1", "v1"), project.Succeeded)
				c.takeRuns()
				p := withHooks("v2", image, "v1")
				p.Key = "key"
				for began := time.Now(); !c.apply(p).State.Done() && time.Since(began) < time.Hour; c.elect() { // the client asks each leader again
					time.Sleep(term)
					c.resign()
					time.Sleep(term)
				}
				c.deploy(p, want, `"ID":"shop.2"`)
				if runs := c.takeRuns(); strings.Count(runs, "migrate running") != 1 {
					c.Errorf("terms of %s: %s", term, runs)
				}
				c.store.View(func(tx store.ReadTx) {
					sent := store.Collection[webhook.Message]("webhooks").List(tx, "")
					if len(sent) != 4 || !strings.Contains(string(sent[3].Value.Body), "shop.2 by user ann: "+string(want)) || strings.Contains(string(ledger.Encode(sent)), "line 30") {
						c.Errorf("want one start and one verdict of each deploy, without logs: %s", ledger.Encode(sent))
					}
				})
			})
		}
	}
}

func TestLockCancelTimeout(t *testing.T) {
	inCluster(t, func(c *cluster) {
		good, next := shop(app("web", "v1")), shop(app("web", "v2"), app("migrate", "hang", hook("before")))
		c.refuses("lock", project.Lock{}, "not found")
		c.deploy(good, project.Succeeded)
		c.must(c.call(post+"lock", "shop", project.Lock{Message: "stocktaking"}))
		c.refuses("apply", next, "stocktaking")
		c.refuses("rollback", project.Rollback{To: 1}, "stocktaking")
		c.refuses("lock", project.Lock{}, "locked by user ann")
		c.must(c.call(post+"unlock", "shop", nil))

		d := c.apply(next)
		c.refuses("apply", good, "is being deployed")
		c.must(c.call("POST /skein/deploys/{id}/cancel", d.ID, nil))
		c.await(d, project.RolledBack, "cancelled by user ann")
		c.is(good)

		next = shop(app("web", "v2", memory(5000)))
		next.Timeout = time.Minute
		c.deploy(next, project.RolledBack, "timed out after 1m0s", "no suitable node")

		d = c.apply(next)
		next = shop(app("web", "crash"))
		next.Supersede = true
		c.deploy(next, project.RolledBack)
		c.await(d, project.Failed, "superseded by deploy shop.5")
		c.is(good)
	})
}

func TestStalledDeployThatSupersedes(t *testing.T) {
	for name, c := range map[string]struct {
		stackDeploy bool
		want        project.State
	}{
		"deploy --supersede is rolled back":  {want: project.RolledBack},
		"stack deploy leaves its tasks open": {stackDeploy: true, want: project.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(cl *cluster) {
				cl.deploy(shop(app("web", "v1")), project.Succeeded)
				tooLarge := shop(app("web", "v2", memory(5000)))
				tooLarge.Supersede = true
				tooLarge.RunJobs = c.stackDeploy
				cl.deploy(tooLarge, c.want, "no progress for")
			})
		})
	}
}

func TestSupersedingDeployPrunesLast(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1"), app("worker", "v1")), project.Succeeded)
		worker := c.service("worker").Id
		broken := shop(app("web", "crash"))
		broken.Supersede = true
		broken.Prune = true
		c.deploy(broken, project.RolledBack)
		if now := c.service("worker"); now == nil || now.Id != worker {
			t.Error("a deploy that failed has removed the worker")
		}
	})
}

func TestHistory(t *testing.T) {
	inCluster(t, func(c *cluster) {
		rollBack := func(to uint64) {
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: to}), project.Succeeded)
		}
		c.send(app("web", "v1"))
		second := withSecret(shop(app("web", "v2", usesKey), app("db", "v1"), app("migrate", "v1", hook("before"))), "one")
		third := withSecret(shop(app("web", "v3", usesKey), app("migrate", "v1", hook("before"))), "two")
		for _, p := range []project.Project{second, third, third} {
			c.deploy(p, project.Succeeded)
		}
		diff := fmt.Sprint(ask[[]project.Change](c, "GET /skein/stacks/{id}/diff", "shop?to=3", nil))
		for _, want := range []string{"shop_key update [{Version 1 2 }]", "shop_db remove", "Image v2 v3"} {
			if !strings.Contains(diff, want) {
				c.Errorf("%s lacks %q", diff, want)
			}
		}
		c.takeRuns()
		rollBack(0)
		if c.is(second); strings.Contains(c.takeRuns(), "migrate") {
			c.Error("a rollback ran a hook")
		}
		rollBack(1)
		c.is(shop(app("web", "v1")))

		for range ledger.KeptRevisions + 2 {
			c.deploy(shop(app("web", "missing")), project.RolledBack)
		}
		if list := ask[[]project.Deploy](c, "GET /skein/deploys", "?stack=shop", nil); len(list) != ledger.KeptRevisions+1 || list[ledger.KeptRevisions].ID != "shop.6" {
			c.Errorf("want the newest and the last good one: %s", ledger.Encode(list))
		}
		c.refuses("rollback", project.Rollback{To: 2}, "no revision 2")
		for i := range 2 * ledger.KeptRemoved {
			c.await(ask[project.Deploy](c, post+"apply", fmt.Sprint("branch", i), shop()), project.Succeeded)
		}
		c.store.View(func(tx store.ReadTx) {
			if n, left := len(ledger.Revisions.Names(tx, "")), placement.Planned.Names(tx, ""); n != ledger.KeptRevisions+ledger.KeptRemoved+2 || left != nil {
				c.Errorf("%d revisions are kept, and the planned nodes of %v", n, left)
			}
		})
	})
}

func TestDockerStackDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		docker := func(services ...project.Service) project.Deploy {
			key := api.NewID()
			for _, s := range services {
				n := project.Notice{Key: key, Pending: true, Service: s.Spec.Name}
				if u := s.Spec.UpdateConfig; u != nil {
					n.FailureAction = string(u.FailureAction)
				}
				c.must(c.call(project.RouteNotice, "shop", n))
				time.Sleep(20 * time.Second) // a slow registry
				c.send(s)
				c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: key}))
			}
			return project.Deploy{ID: ask[project.Stack](c, "GET /skein/stacks/{id}", "shop", nil).Latest}
		}
		good := shop(app("web", "v1"), app("api", "v1"))
		c.await(docker(good.Services...), project.Succeeded, "shop.1")
		for _, action := range []string{"", "rollback"} {
			c.await(docker(app("web", "crash", onFailure(action)), app("api", "v2"), app("new", "v1")), project.RolledBack, `"ExitCode":3`, "line 30")
			c.is(good)
		}
		c.await(docker(app("web", "crash", onFailure("pause"))), project.Failed, "shop.4")
		if st := c.service("web").UpdateStatus; st.State != "paused" {
			c.Errorf("%v, want it paused", st)
		}
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
		c.is(good)
		c.await(docker(app("web", "v2", memory(5000))), project.Failed, "may wait for their nodes")
	})
}

func TestVerdictOfOneService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.send(app("web", "v1", onFailure("rollback")))
		for _, tc := range []struct {
			image, action string
			want          project.State
		}{
			{"v2", "rollback", project.Succeeded}, {"crash", "rollback", project.RolledBack}, {"v2", "rollback", project.Succeeded},
			{"crash", "pause", project.Failed}, {"v3", "pause", project.Succeeded}, {"crash", "continue", project.Failed},
		} {
			since := time.Unix(0, c.service("web").Meta.Updated).UTC()
			c.send(app("web", tc.image, onFailure(tc.action)))
			var v project.Verdict
			for !v.State.Done() && time.Since(since) < time.Hour {
				v = ask[project.Verdict](c, "GET /skein/updates/{id}", "shop_web?wait=1&since="+since.Format(time.RFC3339Nano), nil)
			}
			if v.State != tc.want || tc.image == "crash" && (*v.Cause.ExitCode != 3 || len(v.Cause.Logs) != 20) {
				c.Errorf("%v: %s", tc, ledger.Encode(v))
			}
		}
	})
}

func TestRollbackKeepsContentOfOthers(t *testing.T) {
	for _, rotated := range []bool{true, false} {
		inCluster(t, func(c *cluster) {
			good := shop(app("web", "v1"))
			c.deploy(withSecret(good, "one"), project.Succeeded)
			c.deploy(withSecret(shop(app("web", "crash", onFailure("pause"))), "two"), project.Failed)
			var id string
			c.store.View(func(tx store.ReadTx) { id = tx.Dependencies(store.KindSecret)[0].Id })
			next, want := shop(app("web", "sick")), "two"
			if rotated {
				want = "three"
				c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
					_, err := versions.Put(tx, id, []byte(want), "root", time.Now())
					return err
				}))
			} else {
				next.Protected = id
			}
			c.deploy(next, project.RolledBack)
			c.is(withSecret(good, want))
		})
	}
}

func TestRollbackKeepsChangesAfterRefusedStackDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1"), app("api", "v1")), project.Succeeded)
		c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: "k", Pending: true}))
		c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: "k", Refused: true}))
		c.send(app("api", "hotfix"))
		c.deploy(project.Project{Services: []project.Service{app("web", "crash")}}, project.RolledBack)
		c.is(shop(app("web", "v1"), app("api", "hotfix")))
	})
}
