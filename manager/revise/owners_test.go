package revise

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// A setting needs nothing but its Owner to be kept. The test changes that of one setting, whose route also changes its number.
func TestTheOwnerOfASettingDecides(t *testing.T) {
	page := setting.RouteMaintenancePage.Setting
	defer func(was setting.Owner) { page.Owner = was }(page.Owner)
	web := func(labels map[string]string) *swarm.ServiceSpec {
		return &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "web", Labels: labels}}
	}
	inForce := web(map[string]string{"skein.routes.0.host": "a.test", "skein.routes.0.maintenance-page": "soon"})
	wanted := web(map[string]string{"skein.routes.0.host": "b.test", "skein.routes.1.host": "a.test"})
	have := &store.Service{ServiceRecord: &api.ServiceRecord{Name: "web"}, Spec: inForce}
	storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
		for _, owner := range []setting.Owner{setting.Revision, setting.Data, setting.Operator} {
			page.Owner = owner
			outlasts := owner != setting.Revision
			if inVersion := len(WithoutKeptLabels(inForce).Labels) == 2; inVersion == outlasts {
				t.Errorf("owner %s: part of the version: %v", owner, inVersion)
			}
			for intent := range intents {
				labels := Revise(tx, OfService(tx, intent, have, Wanted{Spec: wanted})).Services[0].Spec().Labels
				if kept := labels["skein.routes.1.maintenance-page"] == "soon"; kept != (outlasts && intent != ByHand) {
					t.Errorf("owner %s, intent %d: got %v", owner, intent, labels)
				}
			}
		}
	})
}
