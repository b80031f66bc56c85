package apps

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/health"
	"skein/manager/store/storetest"
)

func TestLostSpreadReusesItsPlan(t *testing.T) {
	withUpdatingCluster(t, func(c *updatingCluster) {
		setZone := func(id, zone string) {
			change := putNode(id, id)
			change.GetPutNode().Labels = map[string]string{"zone": zone}
			storetest.Commit(t, c.store, change, setStatus(id, "ready"))
		}
		judge := c.newJudge()
		read := func() health.Service { return c.advised(judge, time.Now()) }

		for _, id := range nodeIDs {
			setZone(id, "a")
		}
		byZone := swarm.PlacementPreference{Spread: &swarm.SpreadOver{SpreadDescriptor: "node.labels.zone"}}
		c.spec.TaskTemplate.Placement = &swarm.Placement{Preferences: []swarm.PlacementPreference{byZone}}
		c.write()
		if read().LostSpread != nil || judge.spreads.version != 0 {
			t.Fatal("a cluster with one zone got advice, or paid for a plan")
		}

		setZone("new", "b")
		first := read()
		if first.LostSpread == nil || !first.Has(health.SpreadLost) || first.State != health.Healthy {
			t.Fatalf("want a healthy service that has lost its spread: %+v", first)
		}
		if read().LostSpread != first.LostSpread {
			t.Error("an unchanged store was planned again")
		}

		// Plans take no time on this clock.
		judge.spreads.expires = time.Now().Add(time.Minute)
		setZone("new", "c")
		if read().LostSpread != first.LostSpread {
			t.Error("a plan was not kept for its time")
		}

		time.Sleep(time.Minute)
		if lost := read().LostSpread; lost == nil || lost.Missing[0] != "c" {
			t.Errorf("an expired plan was kept: %+v", lost)
		}

		judge.spreads.expires = time.Now().Add(time.Minute)
		setZone("new", "a")
		if lost := read().LostSpread; lost != nil {
			t.Errorf("the advice has outlasted its cause: %+v", lost)
		}
	})
}
