package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func TestANewlyListedPort(t *testing.T) {
	const label = "skein.ports.7700:7700/tcp"
	search := func(image string) project.Project {
		return shop(app("search", image, with(`"EndpointSpec":{"Ports":[{"Protocol":"tcp","PublishedPort":7700,"TargetPort":7700}]}`)))
	}

	for _, test := range []struct {
		name            string
		isPublic        bool // without a label, as the previous release has left it
		image           string
		want, wantsNote string
	}{
		{name: "a new port", image: "v1", want: "127.0.0.1", wantsNote: "skein port-forward"},
		{name: "an unchanged file", isPublic: true, image: "v1", wantsNote: "stays open"},
		{name: "the next change", isPublic: true, image: "v2", want: "0.0.0.0", wantsNote: "stays open"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.isPublic {
					c.deploy(byStackDeploy(search("v1")), project.Succeeded)
				}

				plan := c.plan(search(test.image))
				if atStake(plan) != "" || !strings.Contains(strings.Join(plan.Warnings, "\n"), test.wantsNote) {
					c.Errorf("notices: %s", ledger.Encode(plan.Notices))
				}

				c.deploy(search(test.image), project.Succeeded)
				if got := c.service("search").Spec.Labels[label]; got != test.want {
					c.Errorf("the label is %q, want %q", got, test.want)
				}
				if again := c.plan(search(test.image)); len(again.Changes) > 0 {
					c.Errorf("the next plan has changes: %s", ledger.Encode(again.Changes))
				}
			})
		})
	}
}
