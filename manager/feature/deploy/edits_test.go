package deploy

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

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
					hasEdit := spec.Labels["note"] == "mine" && len(ledger.PublishedPorts(spec)) == 1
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
		want   drive.Fate
	}{
		{"update hang; scale 2; restart; rotate", drive.StillInForce},
		{"update sick; scale 2", drive.RolledBackByItself},
		{"update sick; update b", drive.ChangedByOthers},
		{"update hang; docker-rollback", drive.ChangedByOthers},
	} {
		t.Run(c.script, func(t *testing.T) {
			inCluster(t, func(cl *cluster) {
				cl.play("deploy a failure=rollback")
				revision := cl.service("web").Revision + 1
				cl.play(c.script)

				svc := cl.service("web")
				cl.store.View(func(tx store.ReadTx) {
					left := lineage.DecodeSpec(lineage.RevisionOf(tx, svc, revision).SpecJson)
					if got := drive.FateOf(tx, &ledger.Step{Inherited: true}, svc, left, servicestatus.Status{}); got != c.want {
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

		c.play("service-rollback; service-rollback") // The first one changes nothing.
		c.wantImageOf("web", "v0")
	})
}
