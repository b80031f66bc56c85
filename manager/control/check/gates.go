package check

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
)

// WaysAround warns of a service's own ports and routes that lead behind one of its gates.
func WaysAround(spec *swarm.ServiceSpec) []string {
	warnings := PortsAround(spec)
	for _, way := range OpenAddresses(spec) {
		warnings = append(warnings, way.String()+": add a route for it with the same protection")
	}
	return warnings[:min(len(warnings), maxNamed)]
}

// PortsAround is WaysAround for only the ports.
func PortsAround(spec *swarm.ServiceSpec) (warnings []string) {
	for _, gate := range route.OfSpec(spec) {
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

// OpenAddress is an address without a password or an allowlist, under which tasks get the path of a route that has one.
type OpenAddress struct {
	Host, Path string
	protected  route.Route
}

func (a OpenAddress) String() string {
	return fmt.Sprintf("route %s has %s, but %s leads to the same pages", a.protected, protectionOf(a.protected), a.Host+a.Path)
}

// OpenAddresses returns those of a service. A protected host is not looked at: an app that has two hosts may well tell them apart.
func OpenAddresses(spec *swarm.ServiceSpec) (open []OpenAddress) {
	routes := route.OfSpec(spec)
	for _, gate := range routes {
		if !gate.Gated() || gate.Redirect != "" || gate.Path == "/" || gate.StripPath {
			continue
		}

		for _, other := range routes {
			public := gate.Path
			if other.StripPath {
				public = path.Join(other.Path, gate.Path)
			}
			guards := func(r route.Route) bool {
				return r.Gated() && r.Covers(public) && (r.Host == other.Host || r.Host == route.Wildcard(other.Host))
			}
			if other.Port == gate.Port && other.Redirect == "" && other.Covers(public) && !slices.ContainsFunc(routes, guards) {
				open = append(open, OpenAddress{Host: other.Host, Path: public, protected: gate})
			}
		}
	}
	return open
}
