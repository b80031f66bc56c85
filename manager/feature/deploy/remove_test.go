package deploy

import (
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

const removeRoute = "DELETE /skein/stacks/{id}"

// removeShop wants so many objects to go, and so many to be left, in the answer and in the store.
func (c *cluster) removeShop(removed, left int) {
	c.Helper()
	outcome := ask[endpoint.StackRemoval](c, removeRoute, "shop", nil)
	var stored []endpoint.StackObject
	c.store.View(func(tx store.ReadTx) { stored = Removal{Stack: "shop"}.Objects(tx) })
	if len(outcome.Removed) != removed || len(outcome.Left) != left || len(stored) != left {
		c.Fatalf("want %d removed and %d left: %s; the store has %v", removed, left, ledger.Encode(outcome), stored)
	}
}

// purgeShop is the removal of "stack rm -v".
func (c *cluster) purgeShop(removed int) {
	c.Helper()
	outcome := ask[endpoint.StackRemoval](c, removeRoute, "shop?purge=1", nil)
	if len(outcome.Removed) != removed || len(outcome.Left) > 0 || outcome.CanRollBack {
		c.Fatalf("want %d removed, and no way back: %s", removed, ledger.Encode(outcome))
	}
}

func TestRemovalRespectsTheLock(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := withSecret(shop(app("web", "v1", usesKey), app("db", "v1")), "sesame")
		c.deploy(p, project.Succeeded)
		c.must(c.call(post+"lock", "shop", project.Lock{}))
		if _, err := c.call(removeRoute, "shop", nil); !errdefs.IsConflict(err) {
			c.Fatalf("the removal of a locked stack: %v", err)
		}
		c.must(c.call(post+"unlock", "shop", nil))
		c.removeShop(3, 0)
		c.removeShop(0, 0)
		if d := c.deploy(p, project.Succeeded); d.Revision != 2 {
			c.Errorf("the next deploy is %s: the history is gone", d.ID)
		}
	})
}

func TestRemovalCanBeRepeated(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withSecret(shop(app("web", "v1", usesKey)), "sesame"), project.Succeeded)
		outsider := ledger.Clone(c.service("web").Spec)
		outsider.Name, outsider.Labels = "shop_outsider", nil
		c.send(project.Service{Spec: *outsider})
		c.removeShop(1, 1)
		c.elect()
		c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: outsider.Name}))
		c.removeShop(1, 0)
	})
}

func TestRemovalEndsTheDeployInProgress(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(app("db", "v1")), project.Succeeded)
		d := c.apply(shop(app("db", "v2"), app("web", "v1", after("db", project.Healthy))))
		c.removeShop(1, 0)
		c.await(d, project.Failed, "removed by user ann")
		time.Sleep(time.Hour)
		c.removeShop(0, 0)
	})
}
