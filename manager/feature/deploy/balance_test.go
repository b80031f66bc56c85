package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/endpoint"
	"skein/manager/api/project"
)

func TestBalanceNamesWhatStays(t *testing.T) {
	label := func(key, value string) option { return with(`"Labels":{%q:%q}`, key, value) }
	for _, test := range []struct {
		name   string
		option option
		want   endpoint.StayReason // "": the task moves
	}{
		{"a single replica", replicas(1), endpoint.StaysSingle},
		{"one that has the advised label", label("skein.rebalance", "on"), ""},
		{"switched off", label("skein.rebalance", "off"), endpoint.StaysOff},
		{"binpack", label("skein.placement.strategy", "binpack"), endpoint.StaysPacked},
		{"a volume", withVolume("data"), endpoint.StaysWithData},
		{"a volume group", label("skein.volume.group", "pair"), endpoint.StaysInGroup},
		{"a member", memberOfDB, endpoint.StaysMember},
		{"a constraint", with(`"TaskTemplate":{"Placement":{"Constraints":["node.id==n0"]}}`), endpoint.StaysNoNode},
		{"the replica that is left when another has moved", replicas(2), endpoint.StaysSpread},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, node := range []string{"n1", "n2", "n3"} {
					c.drainNode(node)
				}
				c.deploy(shop(app("web", "v1", test.option), app("other", "v1", replicas(8))), project.Succeeded)
				c.activateNode("n1")

				got := ask[endpoint.Balance](c, "GET "+endpoint.GetBalance.Path, "?service=shop_web", nil)

				wantOnFirst := 8
				var want []endpoint.StayingTask
				if test.want != "" {
					wantOnFirst = 9
					want = append(want, endpoint.StayingTask{ServiceName: "shop_web", Slot: 1, Hostname: "n0", Reason: test.want})
				}
				if len(got.Nodes) != 2 || got.Nodes[0].Tasks != wantOnFirst || !slices.Equal(got.Staying, want) {
					c.Errorf("got %+v, want %d tasks on the first of two nodes, and %+v", got, wantOnFirst, want)
				}
			})
		})
	}
}
