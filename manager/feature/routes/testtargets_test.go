package routes

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestOfServiceHasTheGatesOfOtherServices(t *testing.T) {
	type labels = map[string]string
	password := "ann:$2y$05$" + strings.Repeat("x", 53)
	lockedHost := labels{"skein.routes": "shop.example.com", "skein.routes.password": password}
	closedHost := labels{"skein.routes": "shop.example.com", "skein.routes.maintenance": "on"}

	tests := []struct {
		name                string
		others              []labels
		passwordOf, allowOf []string
		maintenanceOf       string
	}{
		{name: "an open route above", others: []labels{{"skein.routes": "shop.example.com"}}},
		{name: "a password above", others: []labels{lockedHost}, passwordOf: []string{"shop.example.com"}},
		{
			name:    "the allowlist of a numbered wildcard",
			others:  []labels{{"skein.routes.1": "*.example.com", "skein.routes.1.allow": "10.0.0.0/8"}},
			allowOf: []string{"*.example.com"},
		},
		{
			name:   "a password that a route in between turns off",
			others: []labels{lockedHost, {"skein.routes": "shop.example.com/api", "skein.routes.password": "off"}},
		},
		{name: "maintenance above", others: []labels{closedHost, {"skein.routes": "shop.example.com/api"}}, maintenanceOf: "shop.example.com"},
		{
			name:   "maintenance that a route in between turns off",
			others: []labels{closedHost, {"skein.routes": "shop.example.com/api", "skein.routes.maintenance": "off"}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, depose := leading(t)
				defer depose()
				create := func(labels labels) string {
					id := api.NewID()
					spec, _ := json.Marshal(swarm.ServiceSpec{Annotations: swarm.Annotations{Name: id, Labels: labels}})
					storetest.Commit(t, p.env.Store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id, SpecJson: spec}}})
					return id
				}
				for _, other := range test.others {
					create(other)
				}
				id := create(labels{"skein.routes": "shop.example.com/api/v1"})

				var got []route.Status
				if err := p.env.Store.View(func(tx store.ReadTx) { got = OfService(tx, id) }); err != nil {
					t.Fatal(err)
				}
				if len(got) != 1 || !slices.Equal(got[0].PasswordOf, test.passwordOf) || !slices.Equal(got[0].AllowOf, test.allowOf) {
					t.Fatalf("got %+v; want one route with the password of %v and the allowlist of %v", got, test.passwordOf, test.allowOf)
				}
				if got[0].MaintenanceOf != test.maintenanceOf || got[0].IsAnsweredByProxy() != (test.maintenanceOf != "") {
					t.Errorf("got %+v; want the maintenance of %q", got[0], test.maintenanceOf)
				}
			})
		})
	}
}
