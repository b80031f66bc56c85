package apps

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/dispatcher"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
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
		{name: "loopback", found: dispatcher.ClosedPorts{Ports: one, ListensOn: []uint32{8000}},
			text: "published port 8080:8000 refuses connections: the tasks listen on 8000, but only on loopback",
			fix:  "Have the server listen on 0.0.0.0:8000."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := explainClosedPorts(tt.found)
			if got.Text != tt.text || got.Fix != tt.fix || slices.Contains(got.ListensOn, 8000) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestHowBadClosedPortsAre(t *testing.T) {
	published := []*api.PortConfig{{Published: 8080, Target: 8000}}
	elsewhere := &dispatcher.ClosedPorts{Ports: published, ListensOn: []uint32{80}}

	route := func(c *updatingCluster) { c.spec.Labels["skein.routes.0.host"] = "shop.test" }
	udp := func(c *updatingCluster) {
		c.spec.EndpointSpec.Ports = append(c.spec.EndpointSpec.Ports, swarm.PortConfig{Protocol: "udp", PublishedPort: 53, TargetPort: 53})
	}
	scaleToZero := func(c *updatingCluster) { *c.spec.Mode.Replicated.Replicas = 0 }
	stop := func(c *updatingCluster) {
		storetest.Commit(c.t, c.store, stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{"web"}}))
	}

	for _, tt := range []struct {
		name   string
		edit   func(*updatingCluster)
		found  *dispatcher.ClosedPorts // nil: a target is open
		isBusy bool                    // the dispatcher

		want       health.State // of the reason; "": there is none
		wantsAlert bool
		wantsDoubt bool
	}{
		{name: "a target is open"},
		{name: "it listens elsewhere", found: elsewhere, want: health.Down, wantsAlert: true},
		{name: "a standby service with only its metrics port open", found: &dispatcher.ClosedPorts{Ports: published, ListensOn: []uint32{9100}},
			want: health.Down, wantsAlert: true},
		{name: "a leftover port beside a route", edit: route, found: elsewhere, want: health.Degraded},
		{name: "it listens nowhere", found: &dispatcher.ClosedPorts{Ports: published}, want: health.Healthy},
		{name: "it also publishes UDP", edit: udp, found: elsewhere, want: health.Healthy},
		{name: "a new leader", found: &dispatcher.ClosedPorts{Unknown: true}, wantsDoubt: true},
		{name: "the dispatcher does not answer", isBusy: true, wantsDoubt: true},
		{name: "scaled to 0", edit: scaleToZero, found: &dispatcher.ClosedPorts{Unknown: true}},
		{name: "stopped", edit: stop, found: elsewhere},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withUpdatingCluster(t, func(c *updatingCluster) {
				c.spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", PublishedPort: 8080, TargetPort: 8000}}}
				if tt.edit != nil {
					tt.edit(c)
				}
				c.write()

				judge := c.newJudge()
				judge.ClosedPorts = func(ctx context.Context) (map[string]dispatcher.ClosedPorts, error) {
					if tt.isBusy {
						<-ctx.Done()
					}
					if tt.found == nil {
						return nil, ctx.Err()
					}
					return map[string]dispatcher.ClosedPorts{"web": *tt.found}, nil
				}
				report, err := judge.Report(c.t.Context(), time.Now())
				if err != nil {
					c.t.Fatal(err)
				}

				web := report.Apps[0].Services[0]
				var got health.Reason
				if i := slices.IndexFunc(web.Reasons, func(r health.Reason) bool { return r.Code == health.PortsClosed }); i >= 0 {
					got = web.Reasons[i]
				}
				if got.State != tt.want || (got.Alert != "") != tt.wantsAlert || (web.ClosedPorts != nil) != (tt.want != "") {
					c.t.Errorf("got %+v", web)
				}
				if slices.Contains(web.Unsure, health.PortsClosed) != tt.wantsDoubt {
					c.t.Errorf("in doubt are %v", web.Unsure)
				}
				if tt.want != "" && report.Apps[0].State != tt.want {
					c.t.Errorf("the app is %s, want %s", report.Apps[0].State, tt.want)
				}
			})
		})
	}
}
