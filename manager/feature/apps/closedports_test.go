package apps

import (
	"context"
	"testing"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/dispatcher"
)

func TestWhatIsSaidOfClosedPorts(t *testing.T) {
	one := []*api.PortConfig{{Published: 8080, Target: 8000}}
	var many []*api.PortConfig
	for port := range uint32(5) {
		many = append(many, &api.PortConfig{Published: 21 + port, Target: 21 + port})
	}

	for _, tt := range []struct {
		name      string
		found     dispatcher.ClosedPorts
		wantsNone bool // tasks
		text, fix string
	}{
		{name: "one other port", found: dispatcher.ClosedPorts{Ports: one, ListensOn: []uint32{80}},
			text: "published port 8080:8000 refuses connections: the tasks listen on 80, not on 8000",
			fix:  "Publish 8080:80 instead, or have the server listen on 0.0.0.0:8000."},
		{name: "two other ports", found: dispatcher.ClosedPorts{Ports: one, ListensOn: []uint32{80, 9100}},
			text: "published port 8080:8000 refuses connections: the tasks listen on 80, 9100, not on 8000",
			fix:  "Correct the target, or have the server listen on 0.0.0.0:8000."},
		{name: "no other port is known", found: dispatcher.ClosedPorts{Ports: one},
			text: "published port 8080:8000 refuses connections: no task can be reached on 8000",
			fix:  "Correct the target, or have the server listen on 0.0.0.0:8000."},
		{name: "a range", found: dispatcher.ClosedPorts{Ports: many, ListensOn: []uint32{80}},
			text: "published ports 21:21, 22:22, 23:23 and 2 more refuse connections: the tasks listen on 80, not on their targets",
			fix:  "Correct the target, or have the server listen on 0.0.0.0:21."},
		{name: "each task has its own host port", found: dispatcher.ClosedPorts{Ports: []*api.PortConfig{{Target: 8000}}, ListensOn: []uint32{80}},
			text: "published port 8000 refuses connections: the tasks listen on 80, not on 8000",
			fix:  "Publish 80 instead, or have the server listen on 0.0.0.0:8000."},
		{name: "the service is being stopped", found: dispatcher.ClosedPorts{Ports: one}, wantsNone: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			judge := &Judge{ClosedPorts: func(context.Context) map[string]dispatcher.ClosedPorts {
				return map[string]dispatcher.ClosedPorts{"web": tt.found}
			}}
			services := []health.Service{{ID: "web", Wanted: 1}, {ID: "db", Wanted: 1}}
			if tt.wantsNone {
				services[0].Wanted = 0
			}

			judge.addClosedPorts(t.Context(), []health.App{{Services: services}})

			var got health.ClosedPorts
			if services[0].ClosedPorts != nil {
				got = *services[0].ClosedPorts
			}
			if got.Text != tt.text || got.Fix != tt.fix || services[1].ClosedPorts != nil {
				t.Errorf("got %+v, and %+v for the other service", got, services[1].ClosedPorts)
			}
		})
	}
}
