package stack

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestHostPortNeedsANumber(t *testing.T) {
	for _, c := range []struct {
		name, port  string
		isDeployed  bool
		wantRefusal bool
	}{
		{name: "without a number", port: "{target: 80, mode: host}", wantRefusal: true},
		{name: "with a number", port: "{target: 80, published: 8080, mode: host}"},
		{name: "on the routing mesh", port: "{target: 80}"},
		{name: "deployed so before", port: "{target: 80, mode: host}", isDeployed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			s := readText(t, "services: {web: {image: x, ports: [%s]}}", c.port)

			var state cluster
			if c.isDeployed {
				state.services = []swarm.Service{{Spec: *s.Services["web"]}}
			}
			state.checkHostPorts(s)

			if isRefused := len(s.Refused) > 0; isRefused != c.wantRefusal {
				t.Errorf("refused: %v, want %v", s.Refused, c.wantRefusal)
			}
		})
	}
}
