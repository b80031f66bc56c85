package stack

import (
	"slices"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/printable"
	"skein/manager/api/webports"
)

// adviseRoutes is for a stack whose port 80 or 443 is taken. It names all who publish one, since routes are not served there meanwhile.
func (c *cluster) adviseRoutes(s *Stack) string {
	var own []*swarm.ServiceSpec
	for _, spec := range sorted(s.Services) {
		if slices.ContainsFunc(spec.EndpointSpec.Ports, webports.Is) {
			own = append(own, spec)
		}
	}
	advice := "\n" + webports.Override(own...)

	for _, other := range c.services {
		app := other.Spec.Labels[convert.LabelNamespace]
		if app == s.Name || !slices.ContainsFunc(other.Endpoint.Ports, webports.Is) {
			continue
		}

		holder := "Service " + other.Spec.Name
		if app != "" {
			holder = "App " + app + " (service " + other.Spec.Name + ")"
		}
		advice += "\n" + printable.Line(holder) + " must change to routes too: they are not served on a port that it publishes."
	}
	return advice
}
