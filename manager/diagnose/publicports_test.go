package diagnose

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestPublicPorts(t *testing.T) {
	for _, test := range []struct {
		name, label string
		isProblem   bool
	}{
		{name: "no address", isProblem: true},
		{name: "on loopback", label: "127.0.0.1"},
		{name: "public on purpose", label: "0.0.0.0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishedPort: 5433, TargetPort: 5432}}}
			if test.label != "" {
				w.web.Spec.Labels = map[string]string{"skein.ports.5433:5432/tcp": test.label}
			}

			got := summary(w.doctor(t, true).Findings)

			if strings.Contains(got, "problem public-port $ skein service update --label-add") != test.isProblem {
				t.Errorf("findings:\n%s", got)
			}
		})
	}
}
