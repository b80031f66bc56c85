package apps

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/deploy"
)

func TestMainAddress(t *testing.T) {
	// Each port is published under another number, which must not decide.
	publishing := func(ports ...uint32) (s swarm.Service) {
		for _, port := range ports {
			s.Endpoint.Ports = append(s.Endpoint.Ports, swarm.PortConfig{Protocol: "tcp", TargetPort: port, PublishedPort: 30000 + port})
		}
		return s
	}
	routed := publishing(9000)
	routed.Spec.Labels = map[string]string{"skein.routes": "shop.test"}

	for _, c := range []struct {
		name     string
		services []swarm.Service
		want     string
	}{
		{"route before web port", []swarm.Service{publishing(80), routed}, "http://shop.test +2"},
		{"web port before database", []swarm.Service{publishing(5432), publishing(8000)}, "n:38000/tcp (every node) +1"},
		{"web server before admin tool", []swarm.Service{publishing(8080), publishing(80)}, "n:30080/tcp (every node) +1"},
		{"unknown port before broker", []swarm.Service{publishing(5672, 15672), publishing(2368)}, "n:32368/tcp (every node) +2"},
		{"within one service", []swarm.Service{publishing(22, 3000)}, "n:33000/tcp (every node) +1"},
		{"only a database", []swarm.Service{publishing(), publishing(5432)}, "n:35432/tcp (every node)"},
		{"no address", []swarm.Service{publishing()}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var a app
			for _, s := range c.services {
				a.Services = append(a.Services, service{Addresses: deploy.Addresses(s, nil, nil, "n"), ranked: deploy.RankedAddresses(s, nil, nil, "n")})
			}

			for range 2 {
				if got := strings.Join(a.mainAddress(), ""); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
				slices.Reverse(a.Services)
			}
		})
	}
}
