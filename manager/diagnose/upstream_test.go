package diagnose

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/netip"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/load"
	"skein/manager/api/route"
)

func TestOverloadAdviceScalesWhatHelps(t *testing.T) {
	const raiseMax = "skein service update --detach --label-add skein.autoscale.max=8 web"
	code := []mount.Mount{{Type: mount.TypeVolume, Source: "code"}}
	data := []mount.Mount{{Type: mount.TypeVolume, Source: "data"}}

	for _, c := range []struct {
		name          string
		awaited       string
		behind        swarm.ContainerSpec
		ceiling       int
		moves         []endpoint.TaskMove
		command, says string
	}{
		{name: "refused visitors count with their pages", command: raiseMax},
		{name: "a front end", awaited: "10.0.0.2:9000", behind: swarm.ContainerSpec{Mounts: code}, command: "skein scale back=4", says: "raise the max-concurrency of web"},
		{name: "a database by its port", awaited: "10.0.0.2:5432", command: raiseMax, says: "waits for service back"},
		{name: "a database by its image", awaited: "10.0.0.2:9000", behind: swarm.ContainerSpec{Image: "postgres:17"}, command: raiseMax, says: "keeps data"},
		{name: "a database by its volume", awaited: "10.0.0.2:9000", behind: swarm.ContainerSpec{Mounts: data}, command: raiseMax, says: "keeps data"},
		{name: "a server outside", awaited: "192.0.2.1:443", command: raiseMax},
		{name: "replicas have not helped", awaited: "10.0.0.2:5432", ceiling: 2, says: "did not help"},
		{name: "an empty node", moves: []endpoint.TaskMove{{ToNode: "n2", ToHostname: "n2"}}, command: raiseMax, says: "skein rebalance --apply web"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rates := health.Rates{LimitedArrivals: 26, Completed: 24, Unplaced: 2, Demand: 3}
			judged := health.Service{Traffic: health.Traffic{Rates: rates}, Reasons: []health.Reason{{Code: health.Overloaded}}}
			labels := map[string]string{"skein.autoscale.max": "4", "skein.routes": "a.test", "skein.routes.max-concurrency": "4"}
			s := loadedService(t, judged, route.Traffic{}, labels)
			s.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: code}

			back := swarm.Service{ID: "back"}
			back.Spec.Name = "back"
			back.Spec.Mode.Replicated = &swarm.ReplicatedService{}
			back.Spec.TaskTemplate.ContainerSpec = &c.behind
			back.Endpoint.VirtualIPs = []swarm.EndpointVirtualIP{{Addr: netip.MustParsePrefix("10.0.0.2/24")}}

			responses := map[string]any{
				"/services":                    []swarm.Service{back},
				"/services/back":               back,
				"/skein/load/web":              load.Status{Scaling: &load.Scaling{Ceiling: c.ceiling}},
				"/skein/rebalance?service=web": c.moves,
			}
			s.src = func(_ context.Context, path string) (io.ReadCloser, error) {
				body, err := json.Marshal(responses[path])
				return io.NopCloser(bytes.NewReader(body)), err
			}

			var evidence checkup.Evidence
			if c.awaited != "" {
				evidence.Awaited = []netip.AddrPort{netip.MustParseAddrPort(c.awaited)}
			}

			got := s.withUpstream(s.checkHealth(nil), []*inquiry{{Evidence: evidence}})[0]
			if got.Fix.Command != c.command || !strings.Contains(got.Cause+got.Fix.Note, c.says) {
				t.Errorf("want %q and %q in %+v", c.command, c.says, got)
			}
		})
	}
}
