package proxy

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
)

func TestMaintenanceOfAHost(t *testing.T) {
	tests := []struct {
		name          string
		option, value string // of the path's route
		hasOldLeader  bool
		want          string
	}{
		{name: "covers a path", option: "sticky", value: "off", want: "<p>host"},
		{name: "with the path's own page", option: "maintenance-page", value: "<p>path", want: "<p>path"},
		{name: "unless that says off", option: "maintenance", value: "off", want: " 200 "},
		{name: "not under a leader of 0.16.0", option: "sticky", value: "off", hasOldLeader: true, want: " 200 "},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test maintenance=on maintenance-page=<p>host", nil)

			var spec swarm.ServiceSpec
			spec.Labels = map[string]string{route.Label: "shop.test/api", route.Label + "." + test.option: test.value}
			record, err := json.Marshal(route.Service{Routes: route.ForProxies(&spec), InheritsMaintenance: !test.hasOldLeader})
			r.must(err)
			r.mesh.Services = r.mesh.Services.With("api", &api.ServiceEndpoint{ServiceId: "api", Name: "api", RoutesJson: record})
			r.task("api", "api", 1, nil)

			r.want(r.get("shop.test", "/api"), test.want)
			r.want(r.get("shop.test", "/"), " 503 ")
		})
	}
}
