package check

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
)

func TestAdviceOnProxyPort(t *testing.T) {
	for _, test := range []struct {
		name   string
		labels map[string]string
		want   string
	}{
		{name: "no route", want: "give the service a route and do not publish"},
		{name: "a route", labels: map[string]string{route.Label: "shop.test:80"}, want: "has a route"},
		{name: "a Compose file", labels: map[string]string{api.StackLabel: "shop"}, want: "ports: !reset []"},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: test.labels}}
			spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{PublishedPort: 80, TargetPort: 8080}}}
			if got := adviceOnProxyPort(spec); !strings.Contains(got, test.want) {
				t.Errorf("got %q, want %q in it", got, test.want)
			}
		})
	}
}
