package knownport

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestPrivateOf(t *testing.T) {
	type ports = []swarm.PortConfig

	for _, test := range []struct {
		name  string
		ports ports
		want  string
	}{
		{name: "a database under another number", ports: ports{{PublishedPort: 80, TargetPort: 5432}}, want: "[80:5432 (PostgreSQL)]"},
		{name: "a web server under a database's number", ports: ports{{PublishedPort: 5432, TargetPort: 80}}, want: "[]"},
		{name: "a number that the cluster chooses", ports: ports{{TargetPort: 9229}}, want: "[9229 (Node.js debugger)]"},
		{name: "a debugger", ports: ports{{PublishedPort: 5005, TargetPort: 5005}}, want: "[5005:5005 (Java debugger)]"},
		{name: "an API on a debugger's number", ports: ports{{PublishedPort: 8080, TargetPort: 5005}}, want: "[]"},
		{name: "a second port of a store", ports: ports{{TargetPort: 6333}, {TargetPort: 6334}}, want: "[6333 (Qdrant) 6334 (Qdrant)]"},
		{name: "MQTT", ports: ports{{TargetPort: 1883}, {TargetPort: 8883}}, want: "[]"},
		{name: "UDP", ports: ports{{TargetPort: 5005, Protocol: "udp"}}, want: "[]"},
		{name: "inside a range", ports: ports{{TargetPort: 27016}, {TargetPort: 27017}, {TargetPort: 27018}}, want: "[]"},
		{name: "the start of a range", ports: ports{{TargetPort: 6379}, {TargetPort: 6380}}, want: "[6379 (Redis)]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{EndpointSpec: &swarm.EndpointSpec{Ports: test.ports}}

			if got := fmt.Sprint(PrivateOf(spec)); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
