package stack

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/output"
)

func TestTheOverrideForATakenPortCanBePasted(t *testing.T) {
	const (
		file   = "services: {web: {image: web, %s}}"
		others = `"127.0.0.1:81:81", "[::1]:81:81", "53:53/udp", "9000", {mode: host, target: 22, published: "2222", host_ip: 10.0.0.1}`
	)
	cluster := testCluster()
	cluster.services[2].Spec.Labels = map[string]string{convert.LabelNamespace: "blog"}
	cluster.services[2].Endpoint.Ports = []swarm.PortConfig{{PublishedPort: 80}, {PublishedPort: 443}}

	for _, c := range []struct{ name, keys, becomes string }{
		{"HTTP", `ports: ["80:8080"]`, `routes: ["shop-web.example.com:8080"]`},
		{"HTTP and HTTPS", `ports: ["443:3443", "443:3443/udp", "80:8000"]`, `routes: ["shop-web.example.com:8000"]`},
		{"only HTTPS", `ports: ["443:443"]`, `routes: ["shop-web.example.com:80"]`},
		{"a route already", `ports: ["80:80"], routes: ["a.test:80"]`, `routes: ["a.test:80"]`},
		{"other ports", `ports: ["80:80", ` + others + `]`, `routes: ["shop-web.example.com:80"], ports: [` + others + `]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			inDir(t, "a.yml", fmt.Sprintf(file, c.becomes))
			want := outcome(t, cluster, "shop", Input{})
			contains(t, want, "!refused")

			inDir(t, "a.yml", fmt.Sprintf(file, c.keys))
			refusal := outcome(t, cluster, "shop", Input{})
			contains(t, refusal, "App blog (service proxy) must change")

			for _, width := range []int{80, 20} {
				override := strings.Split(output.Wrap(refusal, width), "\n\n")[1]
				inDir(t, "a.yml", fmt.Sprintf(file, c.keys), "b.yml", override)
				if got := outcome(t, cluster, "shop", Input{Files: []string{"b.yml"}}); got != want {
					t.Errorf("%s\ngives %s\nwant  %s", override, got, want)
				}
			}
		})
	}
}
