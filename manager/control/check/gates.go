package check

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// WaysAround warns of a service's own ports and routes that lead behind one of its gates.
func WaysAround(spec *swarm.ServiceSpec) (warnings []string) {
	routes := route.OfSpec(spec)
	for _, gate := range routes {
		if !gate.Gated() || gate.Redirect != "" {
			continue
		}
		leadsThere := func(p swarm.PortConfig) bool { return p.TargetPort == uint32(gate.Port) && p.Protocol != "udp" }
		if e := spec.EndpointSpec; e != nil {
			if i := slices.IndexFunc(e.Ports, leadsThere); i >= 0 {
				warnings = append(warnings, fmt.Sprintf("route %s has %s, but service %s also publishes its port %s, which has no such protection: remove that port",
					gate, protectionOf(gate), spec.Name, describePort(e.Ports[i])))
			}
		}
		if address := otherAddress(gate, routes); address != "" {
			warnings = append(warnings, fmt.Sprintf("route %s has %s, but %s leads to the same pages: add a route for it with the same protection", gate, protectionOf(gate), address))
		}
	}
	return warnings[:min(len(warnings), maxNamed)]
}

func protectionOf(r route.Route) string {
	if len(r.Users) > 0 {
		return "basic auth"
	}
	return "an IP allowlist"
}

// describePort leaves out a published port that the cluster has yet to choose.
func describePort(p swarm.PortConfig) string {
	if p.PublishedPort == 0 {
		return fmt.Sprint(p.TargetPort)
	}
	return fmt.Sprintf("%d as %d", p.TargetPort, p.PublishedPort)
}

// otherAddress returns an address without a gate under which tasks get the path of a route that has one. A gate on a whole host is not
// looked at: an app that has two hosts may well tell them apart.
func otherAddress(gate route.Route, routes []route.Route) string {
	if gate.Path == "/" || gate.StripPath {
		return ""
	}
	for _, other := range routes {
		public := gate.Path
		if other.StripPath {
			public = path.Join(other.Path, gate.Path)
		}
		guards := func(r route.Route) bool {
			return r.Gated() && r.Covers(public) && (r.Host == other.Host || r.Host == route.Wildcard(other.Host))
		}
		if other.Port == gate.Port && other.Covers(public) && !slices.ContainsFunc(routes, guards) {
			return other.Host + public
		}
	}
	return ""
}
