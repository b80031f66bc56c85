package deploy

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

func TestRepeatingAnEdit(t *testing.T) {
	labels := func(pairs string) string { return `"Labels":{` + pairs + `}` }
	ports := func(list string) string { return `"EndpointSpec":{"Mode":"vip","Ports":[` + list + `]}` }
	const (
		http   = `{"Protocol":"tcp","TargetPort":80,"PublishedPort":8080,"PublishMode":"ingress"}`
		moved  = `{"Protocol":"tcp","TargetPort":3000,"PublishedPort":8080,"PublishMode":"ingress"}`
		admin  = `{"Protocol":"tcp","TargetPort":90,"PublishedPort":9090,"PublishMode":"ingress"}`
		dnsrr  = `"EndpointSpec":{"Mode":"dnsrr"}`
		listed = `"skein.routes":"a.test"`
		first  = `"skein.routes.0.host":"a.test"`
	)

	for _, c := range []struct {
		name                            string
		earlier, deployed, edited, want string
	}{
		{"no edit", labels(`"a":"1"`), labels(`"a":"2","b":"2"`), labels(`"a":"2","b":"2"`), labels(`"a":"1"`)},
		{"a label is added", labels(`"a":"1"`), labels(`"a":"2"`), labels(`"a":"2","b":""`), labels(`"a":"1","b":""`)},
		{"a label is removed", labels(`"a":"1","b":"1"`), labels(`"a":"2","b":"1"`), labels(`"a":"2"`), labels(`"a":"1"`)},
		{"the deploy's label is changed", labels(`"a":"1"`), labels(`"a":"2"`), labels(`"a":"3"`), labels(`"a":"3"`)},
		{"scaling is left to the settings", `"Mode":{"Replicated":{"Replicas":1}}`, `"Mode":{"Replicated":{"Replicas":2}}`, `"Mode":{"Replicated":{"Replicas":3}}`, `"Mode":{"Replicated":{"Replicas":1}}`},
		{"a cron job gets more tasks", `"Mode":{"ReplicatedJob":{}}`, `"Mode":{"ReplicatedJob":{}}`, `"Mode":{"ReplicatedJob":{"MaxConcurrent":2}}`, `"Mode":{"ReplicatedJob":{"MaxConcurrent":2}}`},

		{"routes are only spelled anew", labels(listed), labels(`"skein.routes":"b.test"`), labels(`"skein.routes.0.host":"b.test"`), labels(listed)},
		{
			"a route is added beside the deploy's",
			labels(listed), labels(`"skein.routes":"b.test"`),
			labels(`"skein.routes.0.host":"c.test","skein.routes.0.allow":"10.0.0.0/8","skein.routes.1.host":"b.test"`),
			labels(first + `,"skein.routes.1.host":"c.test","skein.routes.1.allow":"10.0.0.0/8"`),
		},
		{
			"a route gets an option",
			labels(listed), labels(first + `,"skein.routes.0.port":"3000"`), labels(first + `,"skein.routes.0.port":"3000","skein.routes.0.timeout":"9s"`),
			labels(first + `,"skein.routes.0.timeout":"9s"`),
		},
		{"the deploy's own route goes with its options", labels(`"a":"1"`), labels(listed), labels(first + `,"skein.routes.0.timeout":"9s"`), labels(`"a":"1"`)},
		{"a route is removed", labels(`"a":"1",` + first + `,"skein.routes.0.port":"81"`), labels(`"a":"1",` + first), labels(`"a":"1"`), labels(`"a":"1"`)},
		{"an allowlist is left to revise", labels(listed), labels(listed), labels(first + `,"skein.routes.0.allow":"10.0.0.0/8"`), labels(listed)},
		{
			"an option needs one of the deploy",
			labels(listed), labels(first + `,"skein.routes.0.max-concurrency":"4"`),
			labels(first + `,"skein.routes.0.max-concurrency":"4","skein.routes.0.queue-timeout":"9s"`), labels(listed),
		},

		{"a password of all routes is left to revise", labels(listed + `,"skein.routes.password":"a:x"`), labels(listed + `,"skein.routes.password":"a:x"`), labels(listed), labels(listed + `,"skein.routes.password":"a:x"`)},
		{"an option of all routes", labels(listed), labels(first), labels(first + `,"skein.routes.timeout":"9s"`), labels(first + `,"skein.routes.timeout":"9s"`)},
		{"a label that the deploy has added is changed", labels(`"a":"1"`), labels(`"b":"1"`), labels(`"b":""`), labels(`"a":"1","b":""`)},

		{"a port is added", ports(http), ports(moved), ports(admin + "," + moved), ports(http + "," + admin)},
		{"a port is removed", ports(http + "," + admin), ports(moved + "," + admin), ports(moved), ports(http)},
		{"the defaults of ports are spelled out", ports(http), `"EndpointSpec":{"Ports":[{"TargetPort":3000,"PublishedPort":8080}]}`, ports(moved), ports(http)},
		{"the mode excludes the earlier ports", ports(http), ports(""), dnsrr, dnsrr},

		{
			"an update setting",
			`"UpdateConfig":{"Parallelism":2}`, `"UpdateConfig":{"Parallelism":5}`, `"UpdateConfig":{"Parallelism":5,"Order":"start-first"}`,
			`"UpdateConfig":{"Parallelism":2,"Order":"start-first","FailureAction":"pause","Monitor":5000000000}`,
		},
		{"the defaults of rollbacks are spelled out", ``, ``, `"RollbackConfig":{"Parallelism":1,"FailureAction":"pause","Order":"stop-first"}`, ``},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := func(members string) *swarm.ServiceSpec { return lineage.DecodeSpec([]byte("{" + members + "}")) }

			got := edit{before: spec(c.deployed), after: spec(c.edited)}.repeatOn(spec(c.earlier))
			if differences := ledger.ChangedFields(spec(c.want), got); differences != nil {
				t.Errorf("the result differs: %s", ledger.Encode(differences))
			}
		})
	}
}

// editService changes a service as "service update" does.
func (c *cluster) editService(name string, options ...option) {
	synctest.Wait()
	next := project.Service{Spec: *ledger.Clone(c.service(name).Spec)}
	for _, change := range options {
		change(&next)
	}
	c.send(next)
}

func TestRollbackUndoesNobodyElsesEdit(t *testing.T) {
	label := with(`"Labels":{"note":"mine"}`)
	repair := func(c *cluster) { c.updateImage("web", "fix") }
	editRest := func(c *cluster) { c.editService("web", label, port(9090)) }
	scale := func(c *cluster) { c.editService("web", replicas(2)) }
	restart := func(c *cluster) { c.forceUpdate("web") }
	rotate := func(c *cluster) { c.playStep([]string{"rotate"}) }
	rollBack := func(c *cluster) { c.playStep([]string{"docker-rollback"}) }

	const (
		changed = "service shop_web was changed during the deploy"
		left    = "Service shop_web was not rolled back, because somebody else has changed it"
		kept    = "Keeping somebody else's edit of service shop_web"
	)
	for _, c := range []struct {
		name       string
		act        func(*cluster)
		otherHangs bool // so the timeout rolls the stack back in any case
		verdict    project.State
		says       string
		image      string
	}{
		{name: "a repair", act: repair, verdict: project.Failed, says: changed, image: "fix"},
		{name: "a repair beside another failure", act: repair, otherHangs: true, verdict: project.RolledBack, says: left, image: "fix"},
		{name: "a rollback by hand", act: rollBack, verdict: project.Failed, says: changed, image: "v1"},
		{name: "a label and a port", act: editRest, verdict: project.RolledBack, says: kept, image: "v1"},
		{name: "scaling", act: scale, verdict: project.RolledBack, image: "v1"},
		{name: "a restart", act: restart, verdict: project.RolledBack, image: "v1"},
		{name: "a rotation", act: rotate, verdict: project.RolledBack, image: "v1"},
	} {
		for _, how := range []string{"own", "inherited", "own and inherited"} {
			t.Run(c.name+", "+how, func(t *testing.T) {
				inCluster(t, func(cl *cluster) {
					file := func(web, other string, options ...option) project.Project {
						p := withSecret(shop(app("web", web, append(options, usesKey)...), app("other", other)), "first")
						p.Supersede = true
						return withTimeout(p)
					}
					cl.deploy(file("v1", "v1"), project.Succeeded)
					first := file("hang", "v1", with(`"Labels":{"release":"2"}`))
					if c.otherHangs {
						first = file("hang", "hang")
					}

					d := cl.apply(first)
					time.Sleep(10 * time.Second)
					if how == "own and inherited" {
						with(`"TaskTemplate":{"ContainerSpec":{"User":"app"}}`)(&first.Services[0])
					}
					if how != "own" {
						first.Secrets = nil // or it would undo a rotation itself
						d = cl.apply(first)
						time.Sleep(10 * time.Second)
					}
					c.act(cl)

					cl.await(d, c.verdict, c.says)
					cl.wantImageOf("web", c.image)
					cl.wantImageOf("other", "v1")
					spec := cl.service("web").Spec
					hasEdit := spec.Labels["note"] == "mine" && len(ports(spec)) == 1
					if hasEdit != (c.says == kept) || c.image == "v1" && spec.Labels["release"] != "" {
						t.Errorf("the service has the spec %s", ledger.Encode(spec))
					}
				})
			})
		}
	}
}

func TestOwnRollbackOfAServiceIsNoEdit(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := func(web, other string) project.Project {
			return shop(app("web", web, onFailure("rollback")), app("other", other))
		}
		c.deploy(file("v1", "v1"), project.Succeeded)

		d := c.apply(file("crash", "v2"))
		c.editService("web", with(`"Labels":{"note":"mine"}`))
		c.await(d, project.RolledBack)

		c.wantImageOf("web", "v1")
		c.wantImageOf("other", "v1")
		if labels := c.service("web").Spec.Labels; labels["note"] != "mine" {
			t.Errorf("the edit is lost: %v", labels)
		}
	})
}

func TestFateIsReadFromTheHistory(t *testing.T) {
	for _, c := range []struct {
		script string
		want   fate
	}{
		{"update hang; scale 2; restart; rotate", stillInForce},
		{"update sick; scale 2", rolledBackByItself},
		{"update sick; update b", changedByOthers},
		{"update hang; docker-rollback", changedByOthers},
	} {
		t.Run(c.script, func(t *testing.T) {
			inCluster(t, func(cl *cluster) {
				cl.play("deploy a failure=rollback")
				revision := cl.service("web").Revision + 1
				cl.play(c.script)

				svc := cl.service("web")
				cl.store.View(func(tx store.ReadTx) {
					left := lineage.DecodeSpec(lineage.RevisionOf(tx, svc, revision).SpecJson)
					if got := fateOf(tx, &ledger.Step{Inherited: true}, svc, left, servicestatus.Status{}); got != c.want {
						t.Errorf("got fate %d, want %d", got, c.want)
					}
				})
			})
		})
	}
}

func TestRollbackLeavesAnEditedNewService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)

		d := c.apply(withTimeout(shop(app("web", "hang"), app("mine", "v1"), app("new", "v1"))))
		c.updateImage("mine", "fix")
		c.await(d, project.RolledBack, "Leaving service shop_mine")

		if c.service("mine") == nil || c.service("new") != nil {
			t.Error("want only the service that nobody has edited to be removed")
		}
	})
}

func TestRollbackStartsNoSecondWriterBesideAnEditedService(t *testing.T) {
	tests := []struct {
		name          string
		before, after []project.Service
		edited        string
		wantImages    map[string]string // "" for a service that must not exist
	}{
		{
			name:       "an edited service gives way to its former name",
			before:     []project.Service{app("db", "v1", mounts("pg"))},
			after:      []project.Service{app("postgres", "v2", mounts("pg"))},
			edited:     "postgres",
			wantImages: map[string]string{"db": "v1", "postgres": ""},
		},
		{
			name:       "a rename goes back beside another edit",
			before:     []project.Service{app("db", "v1", mounts("pg")), app("cache", "v1")},
			after:      []project.Service{app("postgres", "v2", mounts("pg")), app("cache", "v2")},
			edited:     "cache",
			wantImages: map[string]string{"db": "v1", "postgres": "", "cache": "fix"},
		},
		{
			name:       "a chain of hand-overs goes back whole",
			before:     []project.Service{app("a", "v1", mounts("one")), app("b", "v1", mounts("two"))},
			after:      []project.Service{app("b", "v2", mounts("one")), app("c", "v2", mounts("two"))},
			edited:     "c",
			wantImages: map[string]string{"a": "v1", "b": "v1", "c": ""},
		},
		{
			name:       "services that have always shared a volume go back",
			before:     []project.Service{app("a", "v1", mounts("uploads")), app("b", "v1", mounts("uploads"))},
			after:      []project.Service{app("a", "v2", mounts("uploads")), app("b", "v2", mounts("uploads"))},
			edited:     "b",
			wantImages: map[string]string{"a": "v1", "b": "fix"},
		},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(append(test.before, app("web", "v1"))...), project.Succeeded)

				d := c.apply(withTimeout(shop(append(test.after, app("web", "hang"))...)))
				time.Sleep(40 * time.Second) // all but web are done, and the deploy has not timed out yet
				c.updateImage(test.edited, "fix")
				c.await(d, project.RolledBack)

				for name, want := range test.wantImages {
					got := ""
					if svc := c.service(name); svc != nil {
						got = svc.Spec.TaskTemplate.ContainerSpec.Image
					}
					if got != want {
						c.Errorf("service %s has the image %q, want %q", name, got, want)
					}
				}
			})
		})
	}
}

func TestInheritedServiceGoesBackBeforeItsTurn(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("db", "v1"), app("web", "v1")), project.Succeeded)
		c.deploy(shop(app("db", "v1"), app("web", "sick", onFailure("pause"))), project.Failed)

		c.deploy(shop(app("db", "sick"), app("web", "v2", after("db", project.Healthy))), project.RolledBack)
		c.wantImageOf("web", "v1")
	})
}

func TestEditBetweenAFailedDeployAndItsRepetitionStays(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v1")), project.Succeeded)
		bad := shop(app("web", "sick"))
		bad.NoRollback = true
		c.deploy(bad, project.Failed)

		c.updateImage("web", "fix")
		time.Sleep(time.Minute)
		c.deploy(shop(app("web", "sick")), project.RolledBack)
		c.wantImageOf("web", "fix")
	})
}

func TestNoRollbackReturnsToAVersionThatAnEditHasOutlived(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("web", "v0"), app("other", "v1")), project.Succeeded)
		c.deploy(shop(app("web", "v1"), app("other", "v1")), project.Succeeded)

		d := c.apply(withTimeout(shop(app("web", "v2"), app("other", "hang"))))
		time.Sleep(30 * time.Second)
		c.editService("web", with(`"Labels":{"note":"mine"}`))
		c.await(d, project.RolledBack)

		c.playStep([]string{"service-rollback"})
		c.wantImageOf("web", "v0")
	})
}
