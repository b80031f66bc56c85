package dispatcher_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store/stopstate"
)

func TestRoutesOfAStoppedStackShowMaintenance(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("w1")
		l.tasks("web", "w1")
		r := &replacement{peer: l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})}
		defer r.cancel()

		awaitMaintenance := func(want bool) {
			until(r.peer, fmt.Sprint("a route whose maintenance is ", want), func(m *api.ManagerMessage) (_, found bool) {
				for _, svc := range m.GetTable().GetServices() {
					var got route.Service
					found = found || json.Unmarshal(svc.RoutesJson, &got) == nil && got.Routes[0].Maintenance == want
				}
				return found, found
			})
		}

		r.changeSpec(func(s *swarm.ServiceSpec) {
			s.Labels = map[string]string{api.StackLabel: "shop", route.Label: "a.test"}
		})
		awaitMaintenance(false)

		l.apply(stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{id("web")}}))
		awaitMaintenance(true)

		l.apply(stopstate.Records.Put("shop", stopstate.Record{}))
		awaitMaintenance(false)
	})
}
