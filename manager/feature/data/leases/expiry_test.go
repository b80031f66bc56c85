package leases

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/runtime/errkind"
)

func TestClusterStarted(t *testing.T) {
	for _, test := range []struct {
		name       string
		leader     string
		hasRenewed bool
		manager    witness
		wantAgo    time.Duration // 0: no start of the whole cluster
	}{
		{name: "all have just started", manager: witness{running: 2 * time.Minute}, wantAgo: 2 * time.Minute},
		{name: "a third manager ran throughout", manager: witness{running: time.Hour}},
		{name: "that manager is silent", manager: witness{err: errkind.Unavailable("no route")}, wantAgo: time.Minute},
		{name: "the node has asked the leader", hasRenewed: true},
		{name: "the leader would die with the node", leader: "a", hasRenewed: true, wantAgo: time.Minute},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
					Id: "m", Hostname: "m", Role: api.RoleManager, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"},
				}}})
				nodes := map[string]*witness{"b": {running: time.Minute}, "m": &test.manager}
				c.leader.Nodes.Connect = func(n *store.Node) (volumepb.NodeLeasesClient, func(), error) { return nodes[n.Id], func() {}, nil }
				c.leader.NodeID = test.leader
				c.give("data", oneMinute)
				if test.hasRenewed {
					c.confirm()
				}

				want := Expiry{At: time.Now().Add(time.Minute)}
				if test.wantAgo != 0 {
					want.ClusterStarted = time.Now().Add(-test.wantAgo)
				}
				got, err := c.leader.Expiry(t.Context(), "a", []string{"data"})
				if err != nil || !got.At.Equal(want.At) || !got.ClusterStarted.Equal(want.ClusterStarted) {
					t.Errorf("got %+v, %v, want %+v", got, err, want)
				}
			})
		})
	}
}
