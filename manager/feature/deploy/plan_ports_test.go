package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestPlanShowsWhoReachesANewPort(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const port = `"EndpointSpec":{"Ports":[{"Protocol":"tcp","TargetPort":80,"PublishedPort":8303}]},"Labels":{"skein.ports.%s/tcp":"127.0.0.1"}`
		plan := ask[project.Plan](c, post+"plan", "shop", shop(app("web", "v1", with(port, "8303:80"))))
		if got := fmt.Sprint(plan.Changes); !strings.Contains(got, "skein.ports.8303:80/tcp") || !strings.Contains(got, "127.0.0.1") {
			t.Errorf("the plan has %s", got)
		}
	})
}

func TestPlanNotesAMoveToHostMode(t *testing.T) {
	const (
		mesh = `{"PublishedPort":8303,"TargetPort":80}`
		host = `{"Protocol":"tcp","PublishedPort":8303,"TargetPort":80,"PublishMode":"host"}`
	)

	for _, tt := range []struct {
		name          string
		before, after string
		want          string // the ports in the note
	}{
		{name: "from the mesh", before: mesh, after: host, want: "8303:80/tcp"},
		{name: "with another target", before: `{"PublishedPort":8303,"TargetPort":3000}`, after: host, want: "8303:80/tcp"},
		{name: "one of two ports", before: mesh + `,{"PublishedPort":8304,"TargetPort":81}`, after: host + `,{"PublishedPort":8304,"TargetPort":81}`, want: "8303:80/tcp"},
		{name: "to the mesh", before: host, after: mesh},
		{name: "it stays in host mode", before: host, after: host},
		{name: "a new port", after: host},
		{name: "another number", before: `{"PublishedPort":8304,"TargetPort":80}`, after: host},
		{name: "another protocol", before: `{"Protocol":"udp","PublishedPort":8303,"TargetPort":80}`, after: host},
		{name: "no fixed number", before: `{"TargetPort":80}`, after: `{"TargetPort":80,"PublishMode":"host"}`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				const ports = `"EndpointSpec":{"Ports":[%s]}`
				c.deploy(shop(app("web", "v1", with(ports, tt.before))), project.Succeeded)
				plan := c.plan(shop(app("web", "v2", with(ports, tt.after))))

				// --strict accepts a note that needs no consent, and the brief plan shows one that is not routine.
				var want []project.PlanNotice
				if tt.want != "" {
					text := "shop_web: moving " + tt.want + " to mode: host closes it on each node until a new task runs there"
					want = []project.PlanNotice{{Severity: project.Informs, Text: text}}
				}
				if !slices.Equal(plan.Notices, want) {
					c.Errorf("got %+v, want %+v", plan.Notices, want)
				}
			})
		})
	}
}
