package routes

import (
	"encoding/json"
	"testing"
	"testing/synctest"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
)

func TestANodeThatIsTooOldIsNamedAndItsRequestsDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		changeNode(t, p.env.Store, nodeB, func(n *api.NodeRecord) {
			n.FeatureLevel = api.MinLevel - 1
			n.Status = &api.NodeStatus{State: "unknown", HeldUntil: api.HeldUntilUpgraded}
		})

		oneRequest := route.ServiceReport{Revisions: map[uint64]route.Counters{1: {Requests: 1}}}
		report, _ := json.Marshal(route.Report{Services: map[string]route.ServiceReport{serviceID: oneRequest}})
		for _, node := range []string{nodeA, nodeB} {
			if _, err := p.ReportProxy(t.Context(), &api.ProxyReport{NodeId: node, Json: report}); err != nil {
				t.Fatal(err)
			}
		}

		if got := p.Traffic(serviceID).Total.Requests; got != 1 {
			t.Errorf("%d requests count, want only that of node a", got)
		}
		list, _ := p.list(t.Context(), feature.Request{})
		wantText(t, list[0].Problems, "b: too old")
	})
}
