package routes

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
	"skein/manager/api/jsondiff"
	"skein/manager/api/route"
)

func TestTurningMaintenanceOff(t *testing.T) {
	key := route.Key(0, "maintenance")
	tests := []struct {
		name       string
		label      string // that is "on"
		before     string // the value of key before that
		wantExempt bool
	}{
		{name: "exempts an open path", label: route.Key(0, "sticky"), wantExempt: true},
		{name: "only opens a closed one", label: key},
		{name: "also if all routes were closed", label: "skein.routes.maintenance"},
		{name: "brings back the file's off", label: key, before: "off", wantExempt: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			old := map[string]string{route.Key(0, "host"): "a.test/api", route.Key(1, "host"): "a.test/admin", test.label: "on"}
			e := edits{set: []string{"a.test/api,maintenance=off"}}
			e.revisions = func() ([]endpoint.Revision, error) {
				return []endpoint.Revision{
					{Changes: []jsondiff.Change{{Path: "Mode.Replicated.Replicas", Old: "1", New: "2"}}},
					{Changes: []jsondiff.Change{{Path: "Labels." + test.label, Old: test.before, New: "on"}}},
				}, nil
			}

			labels, err := e.apply(old)
			if err != nil {
				t.Fatal(err)
			}

			got := route.ForStatus(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: labels}})
			if got[0].Maintenance || got[0].MaintenanceOff != test.wantExempt || got[1].Maintenance != route.Of(old)[1].Maintenance {
				t.Errorf("got the labels %v", labels)
			}
		})
	}
}
