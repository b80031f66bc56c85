package deploy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// TestWhatARollbackBringsBack plays scripts against the service shop_web. See play for their words.
func TestWhatARollbackBringsBack(t *testing.T) {
	for _, row := range []struct{ script, want string }{
		// The automatic rollback of a service.
		{"deploy a replicas=3 failure=rollback; update sick &; scale 4", "a x4 key1"},
		{"deploy a replicas=3 failure=rollback; update hang; scale 4; update sick", "a x4 key1"},
		{"deploy a failure=rollback; update sick &; rotate", "a x1 key2"},
		{"deploy a failure=rollback; rotate &; update sick", "a x1 key2"},
		{"deploy a failure=rollback; rotate; update sick", "a x1 key2"},
		{"deploy a failure=rollback; update sick replicas=3", "a x1 key1"},
		{"deploy a; update sick &; scale 3", "a x3 key1"},

		// A service by hand.
		{"deploy a failure=pause; update sick; scale 3; service-rollback", "a x3 key1"},
		{"deploy a failure=pause; update sick; scale 3; docker-rollback", "a x3 key1"},
		{"deploy a failure=pause; update sick; update crash; service-rollback", "a x1 key1"},
		{"deploy a failure=pause; update sick; update crash; docker-rollback", "a x1 key1"},
		{"deploy a; update b; scale 3; docker-rollback", "b x1 key1"},
		{"deploy a; update b; docker-rollback; docker-rollback", "b x1 key1"},
		{"deploy a; update b; scale 3; rotate; restart; service-rollback", "a x3 key2"},
		{"deploy a; update b; update c; service-rollback; service-rollback", "a x1 key1"},
		{"deploy a; deploy b; deploy sick; service-rollback; service-rollback", "a x1 key1"},
		{"deploy a; deploy b; deploy c; rollback; service-rollback", "a x1 key1"},
		{"deploy a; update b; scale 3; as-released; service-rollback", "a x3 key1"},
		{"deploy a replicas=2 failure=pause; update sick; rotate; service-rollback", "a x2 key2"},
		{"deploy a; deploy sick failure=continue; deploy c; service-rollback", "a x1 key1"},

		// A stack by hand.
		{"deploy a replicas=2; deploy sick replicas=2 failure=pause; rotate; rollback", "a x2 key2"},
		{"deploy a; deploy b; update c; rollback", "b x1 key1"},
		{"deploy a; deploy b; rotate; scale 3; update c; rollback", "b x3 key2"},
		{"deploy a; deploy b; rotate; scale 3; update c; rollback; rollback", "a x3 key2"},
		{"deploy a; update b; deploy c; rollback", "b x1 key1"},
		{"deploy a failure=pause; update b; update sick; update crash; rollback", "b x1 key1"},
		{"deploy a; deploy b; deploy c; rollback; rollback; no-rollback", "a x1 key1"},
		{"deploy a; deploy b; service-rollback; no-rollback", "a x1 key1"},
		{"deploy a; deploy b; rollback; deploy b; deploy c; rollback", "b x1 key1"},
		{"deploy a; deploy b; scale 5; restart; rollback", "a x5 key1"},
		{"deploy a; scale 5; deploy b replicas=2 key=new; rollback", "a x5 key1"},
		{"deploy a; deploy b replicas=2 key=new; scale 4; rotate; rollback", "a x4 key3"},
		{"deploy a; deploy b; deploy b replicas=2; rollback", "b x1 key1"},
		{"deploy a; deploy a key=new; rollback; no-rollback", "a x1 key1"},
		{"deploy a; rotate; deploy b; scale 3; as-released; rollback", "a x3 key2"},
		{"deploy a; deploy b; rotate &; pause; rollback", "b x1 key1"},

		// A deploy that fails.
		{"deploy a; deploy sick replicas=3 key=new", "a x1 key1"},
		{"deploy a; deploy sick replicas=3 &; scale 4", "a x4 key1"},
		{"deploy a; deploy b db=hang; rotate; scale 2; cancel", "a x2 key2"},
		{"deploy a; deploy sick failure=pause; scale 3; deploy crash", "a x3 key1"},
		{"deploy a failure=pause; update b; update sick; scale 2; deploy crash", "b x2 key1"},

		// A rotation goes back only if it has itself failed, or is all that Docker's rollback can mean.
		{"deploy a; rotate &; deploy sick", "a x1 key2"},
		{"deploy a; rotate &; update sick; docker-rollback", "a x1 key2"},
		{"deploy a; rotate &; deploy b; service-rollback", "a x1 key2"},
		{"deploy a; deploy b; rotate &; service-rollback", "a x1 key2"},
		{"deploy a; rotate &; pause; service-rollback", "a x1 key1"},
		{"deploy a; rotate; docker-rollback", "a x1 key1"},
		{"deploy a; rotate; docker-rollback; deploy sick", "a x1 key1"},
		{"deploy a; rotate; docker-rollback; deploy b; rollback", "a x1 key2"},
		{"deploy a; rotate; docker-rollback; deploy b; service-rollback", "a x1 key2"},
		{"deploy a; rotate; docker-rollback; deploy b; docker-rollback", "a x1 key2"},
		{"deploy a; rotate; deploy b key=new; service-rollback", "a x1 key2"},

		// A file without replicas.
		{"deploy a; scale 5; deploy b; deploy c", "c x5 key1"},
		{"deploy a; scale 5; as-released; unchanged a; deploy b", "b x5 key1"},
		{"deploy a; deploy b db=new after=db &; scale 3", "b x3 key1"},
		{"deploy a replicas=3; deploy b", "b x1 key1"},
		{"deploy a replicas=3; as-released; deploy b", "b x1 key1"},
	} {
		t.Run(row.script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.play(row.script)
				svc := c.service("web")
				count := *svc.Spec.Mode.Replicated.Replicas
				got := fmt.Sprintf("%s x%d key%d", svc.Spec.TaskTemplate.ContainerSpec.Image, count, rotation.References(svc.Spec)[0].Version)
				if got != row.want {
					c.Errorf("got %s, want %s", got, row.want)
				}
				c.store.View(func(tx store.ReadTx) {
					if status := servicestatus.Read(tx, svc, time.Now(), time.Now()); !status.Done {
						c.Errorf("the service has not converged: %+v", status)
					}
				})
			})
		})
	}
}

func TestScalingLeavesAnUpdatePaused(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.play("deploy a replicas=4 failure=pause; update sick")
		before := c.service("web").UpdateStatus
		c.play("scale 5")
		if svc := c.service("web"); !servicestatus.IsPaused(svc) || svc.UpdateStatus.Started != before.Started {
			c.Errorf("the status was %v, and is %v", before, svc.UpdateStatus)
		}
		c.store.View(func(tx store.ReadTx) {
			svc := tx.ServiceByName("shop_web")
			added := tx.TasksBySlot(svc.Id, 5, "")
			if len(added) != 1 || svc.Revs[added[0].Revision].TaskTemplate.ContainerSpec.Image != "a" {
				c.Errorf("want one task of the good version in the added slot, got %v", added)
			}
		})
	})
}

func TestUpdatesAreInTheHistory(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.play("deploy a failure=rollback; update b; scale 2; rotate; update sick")
		want := []string{"3 service update rolled back", "2 service update succeeded", "1 deploy succeeded"}
		check := func() {
			var got []string
			for _, d := range ask[[]project.Deploy](c, "GET /skein/deploys", "?stack=shop", nil) {
				one := ask[project.Deploy](c, "GET /skein/deploys/{id}", d.ID, nil)
				got = append(got, fmt.Sprint(one.Revision, " ", one.Source, " ", one.State))
			}
			if !slices.Equal(got, want) {
				c.Errorf("got %q, want %q", got, want)
			}
		}
		check()
		c.play("deploy c")
		want = slices.Insert(want, 0, "4 deploy succeeded")
		check()
	})
}

// play runs steps of the form "VERB ARGUMENT OPTION=VALUE". The cluster gets a minute after each, unless the step ends in "&".
func (c *cluster) play(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		c.playStep(strings.Fields(step))
		if !strings.HasSuffix(step, "&") {
			time.Sleep(time.Minute)
		}
		synctest.Wait()
	}
}

func (c *cluster) playStep(words []string) {
	web := c.service("web")
	request := func(r *api.UpdateRequest) {
		r.Ref = web.Id
		r.Version = web.Meta.Version
		c.must(c.control.UpdateService(c.Context(), r))
	}
	edit := func(options ...option) {
		s := project.Service{Spec: *ledger.Clone(web.Spec)}
		for _, o := range options {
			o(&s)
		}
		request(&api.UpdateRequest{SpecJson: ledger.Encode(s.Spec)})
	}
	switch words[0] {
	case "deploy":
		c.apply(scriptedFile(words, web == nil))
	case "unchanged":
		c.is(scriptedFile(words, false))
	case "update":
		edit(append(scriptedOptions(words), with(`"TaskTemplate":{"ContainerSpec":{"Image":%q}}`, words[1]))...)
	case "scale":
		edit(scriptedOptions([]string{"replicas=" + words[1]})...)
	case "restart":
		edit(with(`"TaskTemplate":{"ForceUpdate":%d}`, web.ForceUpdate+1))
	case "rotate":
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			id := store.DependencyIDs(web.Spec)[0]
			version, err := versions.Put(tx, id, []byte("rotated"), "ann", time.Now())
			if err == nil {
				lineage.Rotate(tx, id, version, "ann")
			}
			return err
		}))
	case "pause": // as if a task of the running update had failed
		status := &api.UpdateStatus{ServiceId: web.Id, State: string(swarm.UpdateStatePaused), Started: web.UpdateStatus.Started}
		c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: status}})
			return nil
		}))
	case "docker-rollback":
		request(&api.UpdateRequest{Rollback: "previous"})
	case "service-rollback":
		var target *lineage.RollbackTarget
		c.store.View(func(tx store.ReadTx) { target = lineage.LastGood(tx, web) })
		request(&api.UpdateRequest{Rollback: endpoint.RollbackLastGood, RollbackTo: target.Revision})
	case "rollback":
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{}), project.Succeeded)
	case "no-rollback":
		if _, err := c.call(post+"rollback", "shop", project.Rollback{}); !errdefs.IsNotFound(err) {
			c.Fatalf("a rollback with nothing to return to: %v", err)
		}
	case "cancel":
		latest := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop", nil).Latest
		c.must(c.call("POST /skein/deploys/{id}/cancel", latest, nil))
	case "as-released":
		c.must(c.store.Update(c.Context(), storeAsFirstReleases))
	default:
		c.Fatalf("unknown step %q", words)
	}
}

func scriptedOptions(words []string) (options []option) {
	for _, word := range words {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "replicas":
			n, _ := strconv.Atoi(value)
			options = append(options, replicas(n))
		case "failure":
			options = append(options, onFailure(value))
		case "after":
			options = append(options, after(value, project.Healthy))
		}
	}
	return options
}

func scriptedFile(words []string, first bool) project.Project {
	file := shop(app("web", words[1], append(scriptedOptions(words), usesKey)...))
	if first {
		file = withSecret(file, "first")
	}
	for _, word := range words {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "key":
			file = withSecret(file, value)
		case "db":
			file.Services = append(file.Services, app("db", value))
		}
	}
	return file
}

// storeAsFirstReleases removes from the stack what releases before 0.9.0 did not store.
func storeAsFirstReleases(tx store.WriteTx) error {
	for _, rec := range ledger.History(tx, "shop") {
		rec.Before, rec.Seen = nil, nil
		rec.Save(tx)
		content := ledger.Revisions.Get(tx, rec.ID).Value
		for name, svc := range content.Services {
			svc.NamesReplicas = nil
			svc.FileReplicas = nil
			content.Services[name] = svc
		}
		tx.Add(ledger.Revisions.Put(rec.ID, content))
	}
	for _, svc := range tx.Services() {
		ledger.PutService(tx, svc, ledger.Service{Spec: svc.Spec}, new(ledger.Record).ReviseInTurn(tx, svc, svc.Spec), svc.UpdateStatus).Lineage = nil
	}
	return nil
}
