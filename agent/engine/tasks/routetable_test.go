package tasks

import (
	"encoding/json"
	"fmt"
	"testing"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
)

func TestIsLastOfOldVersion(t *testing.T) {
	const old, next = 1, 2
	tests := []struct {
		name     string
		updating bool
		ready    []uint64
		want     bool
	}{
		{name: "only new tasks are left", updating: true, ready: []uint64{next, next}, want: true},
		{name: "another old task has its scripts", updating: true, ready: []uint64{next, old}},
		{name: "requests are held until it has stopped", updating: true},
		{name: "a rollback", ready: []uint64{next}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			record, err := json.Marshal(route.Service{Updating: tt.updating, FormerVersions: map[uint64]uint64{old: old}})
			if err != nil {
				t.Fatal(err)
			}

			var mesh agent.Table
			mesh.Services = mesh.Services.With("web", &api.ServiceEndpoint{RoutesJson: record})
			mesh.Endpoints = mesh.Endpoints.With("own", &api.TaskEndpoint{ServiceId: "web", State: "draining", Revision: old})
			for i, revision := range tt.ready {
				mesh.Endpoints = mesh.Endpoints.With(fmt.Sprint(i), &api.TaskEndpoint{ServiceId: "web", State: "ready", Revision: revision})
			}

			var table routeTable
			table.tables.Store(&agent.Tables{Mesh: mesh})
			if got := table.isLastOfOldVersion("own"); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
