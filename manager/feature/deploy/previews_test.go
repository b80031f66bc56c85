package deploy

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/store/storetest"
)

const previewStack = "shop--pr"

func (c *cluster) openPreview() {
	storetest.Commit(c.T, c.store, previewstate.Records.Put(previewStack, previewstate.Record{}))
}

// asPreview gives a project of shop the names of its preview.
func (c *cluster) asPreview(p project.Project) (renamed project.Project) {
	c.must(nil, json.Unmarshal([]byte(strings.ReplaceAll(string(ledger.Encode(p)), `"shop`, `"`+previewStack)), &renamed))
	return renamed
}

func (c *cluster) deployPreview(p project.Project) project.Deploy {
	c.Helper()
	return c.await(ask[project.Deploy](c, post+"apply", previewStack, c.asPreview(p)), project.Succeeded)
}

func declaringMasks(p project.Project, keys ...string) project.Project {
	p.MaskingHooks = append([]string{}, keys...)
	return p
}

func TestMaskingHookRunsOnlyInPreviews(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := shop(app("web", "v1"), app("mask", "v1", hook(project.HookMask)))
		c.refuses("apply", p, "only in previews")
		c.openPreview()
		c.deployPreview(p)
		if got := c.takeRuns(); got != "shop--pr_mask running, shop--pr_mask complete, shop--pr_web running" {
			c.Errorf("ran: %s", got)
		}
	})
}

func TestMaskingHookThatProductionAlreadyHasNeverRunsAgain(t *testing.T) {
	inCluster(t, func(c *cluster) {
		slip := shop(app("web", "v1"), app("mask", "v1", hook(project.HookBefore)))
		c.deploy(slip, project.Succeeded)
		c.takeRuns()
		next := declaringMasks(shop(app("web", "v2")), "mask")
		next.Prune = false
		c.deploy(next, project.Succeeded)

		c.refuses("apply", slip, "only in previews")
		have := c.service("mask")
		forced := ledger.Clone(have.Spec)
		forced.TaskTemplate.ForceUpdate++
		if _, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: have.Id, Version: have.Meta.Version, SpecJson: ledger.Encode(forced)}); err == nil {
			c.Error("a forced update was accepted")
		}
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		if ran := c.takeRuns(); strings.Contains(ran, "mask") {
			c.Errorf("ran: %s", ran)
		}
		c.deploy(declaringMasks(slip), project.Succeeded) // the file has made it an ordinary hook
	})
}

func TestRequestWithoutMaskingHooksCannotBringOneToProduction(t *testing.T) {
	p := shop(app("web", "v1"), app("mask", "v1", hook(project.HookBefore)))
	inCluster(t, func(c *cluster) {
		c.openPreview()
		c.deployPreview(declaringMasks(p, "mask"))
		c.refuses("apply", p, "only in previews")
	})
	inCluster(t, func(c *cluster) {
		c.openPreview()
		c.deployPreview(p)
		c.plan(p) // without production's data, previews have nothing to mask
		var rec *api.ClusterRecord
		c.store.View(func(tx store.ReadTx) { rec = proto.CloneOf(tx.Cluster()) })
		rec.SpecJson = ledger.Encode(swarm.Annotations{Labels: map[string]string{preview.LabelAllow: "shop:backup:shop_pg"}})
		storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutCluster{PutCluster: rec}})
		c.refuses("apply", p, "masks data")
		c.plan(declaringMasks(p))
	})
}

func TestPreviewWithProductionsCredentialsNeedsAnAllowance(t *testing.T) {
	withPassword := func(password string) project.Project {
		variables := with(`"TaskTemplate":{"ContainerSpec":{"Env":["V=1","DATABASE_URL=postgres://app:%s@pg.example.com/app"]}}`, password)
		return withSecret(shop(app("migrate", "v1", hook(project.HookBefore), variables), app("web", "v1", usesKey)), "key-"+password)
	}
	inCluster(t, func(c *cluster) {
		c.deploy(withPassword("hunter2"), project.Succeeded)
		c.takeRuns()
		c.openPreview()
		_, err := c.call(post+"apply", previewStack, c.asPreview(withPassword("hunter2")))
		if err == nil || !strings.HasSuffix(err.Error(), "allow shop DATABASE_URL secret:key") || strings.Contains(err.Error(), "hunter2") {
			c.Fatalf("the refusal: %v", err)
		}
		time.Sleep(time.Minute)
		if ran := c.takeRuns(); ran != "" {
			c.Errorf("ran: %s", ran)
		}
		if d := c.deployPreview(withPassword("its-own")); d.Warnings != nil {
			c.Errorf("warnings: %q", d.Warnings)
		}

		storetest.Commit(c.T, c.store, previewstate.SharedCredentials.Put("shop", []preview.SharedCredential{{Name: "DATABASE_URL"}, {Name: "secret:key"}}))
		c.deploy(withPassword("rotated"), project.Succeeded)
		c.deployPreview(withPassword("rotated"))
	})
}

func TestPreviewsGiveTheirRoomToProduction(t *testing.T) {
	frozen := with(`"Labels":{"skein.freeze":"on"}`)
	for name, grown := range map[string]project.Service{
		"more replicas":   app("web", "v1", replicas(8), memory(1500)),
		"lowest priority": app("web", "v1", replicas(8), memory(1500), with(`"Labels":{"skein.priority":"-1000"}`)),
		"frozen":          app("web", "v1", replicas(8), memory(1500), frozen),
		"start-first":     app("web", "v2", replicas(4), memory(1500), onFailure("rollback")),
		"larger in place": app("web", "v2", replicas(4), memory(3500)),
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1", replicas(4), memory(1500))), project.Succeeded)
				c.openPreview()
				c.deployPreview(shop(app("web", "v1", replicas(4), memory(2000), frozen)))
				if plan := string(ledger.Encode(c.plan(shop(grown)))); !strings.Contains(plan, "shop--pr_web") || strings.Contains(plan, `"Unfit"`) {
					c.Errorf("the plan does not count on the preview's room: %s", plan)
				}
				c.deploy(shop(grown), project.Succeeded)
			})
		})
	}
}

func TestPreviewOfAnEarlierReleaseYieldsMemoryWithItsNextImage(t *testing.T) {
	lingers := with(`"TaskTemplate":{"ContainerSpec":{"StopGracePeriod":%d}}`, time.Hour)
	inCluster(t, func(c *cluster) {
		c.deployPreview(shop(app("web", "v1", lingers))) // without its record, the spec is stored as that release did
		c.openPreview()
		for _, image := range []string{"v1", "v2"} {
			p := shop(app("web", image, lingers))
			c.deployPreview(p)
			c.deployPreview(p)
			c.store.View(func(tx store.ReadTx) {
				got := tx.ServiceByName(previewStack + "_web").Spec.TaskTemplate.ContainerSpec
				if yields := got.OomScoreAdj == 1000 && *got.StopGracePeriod == 30*time.Second; yields != (image == "v2") {
					c.Errorf("with %s: %s", image, ledger.Encode(got))
				}
			})
		}
	})
}
