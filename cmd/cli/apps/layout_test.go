package apps

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/project"
)

func TestStatusFitsItsWidth(t *testing.T) {
	const command = "skein volume failover --yes shop_pg"
	long := strings.Repeat("word ", 16) + "run: " + command
	for name, c := range map[string]struct {
		args   []string
		image  string
		ports  uint32
		deploy health.Deploy
		once   []string
	}{
		"one port":     {args: []string{"shop"}, image: "web:1", ports: 1, once: []string{":3000/", "web:1"}},
		"many ports":   {args: []string{"shop"}, image: "web:1", ports: 5, once: []string{":3000/", ":3004/", "web:1"}},
		"a long image": {args: []string{"shop"}, image: strings.Repeat("registry/", 12) + "web:1", once: []string{"/web:1"}},
		"all apps":     {args: []string{}, ports: 5, deploy: health.Deploy{Revision: 12, State: project.RolledBack}, once: []string{":3000/", "+4"}},
		"a person":     {args: []string{"shop"}, deploy: health.Deploy{Revision: 2, Author: "node a", ClaimedBy: "ann@laptop"}, once: []string{"ann@laptop"}},
		"stuck":        {args: []string{}, deploy: health.Deploy{Revision: 2, State: project.Running, Stuck: "no-image"}, once: []string{"2, stuck", "no-image", "deploy cancel shop"}},
	} {
		web := swarm.Service{ID: "id"}
		web.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: c.image}
		for i := range c.ports {
			web.Endpoint.Ports = append(web.Endpoint.Ports, swarm.PortConfig{PublishedPort: 3000 + i, Protocol: "tcp"})
		}
		judged := health.Service{ID: "id", Name: "shop_web", State: health.Degraded, Reasons: []health.Reason{{Text: long}}}
		cmd := StatusCommand(daemontest.Client(t, func(r *http.Request) (any, error) {
			switch r.URL.Path {
			case "/services":
				return []swarm.Service{web}, nil
			case endpoint.ListConditions.Path:
				return nil, nil
			case endpoint.ListApps.Path:
				return []health.App{{Name: "shop", Stack: "shop", Deploy: c.deploy, Services: []health.Service{judged}}}, nil
			}
			return nil, fmt.Errorf("%s: %w", r.URL.Path, errdefs.ErrNotFound)
		}))
		var out strings.Builder
		cmd.SetOut(&out)
		cmd.SetArgs(c.args)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if utf8.RuneCountInString(line) > pipeWidth {
				t.Errorf("%s: too wide: %s", name, line)
			}
		}
		for _, text := range append(c.once, command) {
			if strings.Count(out.String(), text) != 1 {
				t.Errorf("%s: want %q once in:\n%s", name, text, &out)
			}
		}
	}
}
