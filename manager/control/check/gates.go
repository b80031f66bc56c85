package check

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/route"
	"skein/manager/api/site"
)

// WaysAround warns of a service's own ports and routes that lead behind one of its gates.
func WaysAround(spec *swarm.ServiceSpec) []string {
	var warnings []string
	for _, way := range OpenPorts(spec) {
		warnings = append(warnings, way.String()+`: remove that port, or put "127.0.0.1:" before it`)
	}
	for _, way := range OpenAddresses(spec) {
		warnings = append(warnings, way.String()+": add a route for it with the same protection")
	}
	return warnings[:min(len(warnings), maxNamed)]
}

// OpenPort is a public port that leads to the same port of the tasks as a route with a password or an allowlist.
type OpenPort struct {
	swarm.PortConfig
	service   string
	protected route.Route
}

func (p OpenPort) String() string {
	return fmt.Sprintf("route %s has %s, but service %s also publishes its port %s, which has no such protection",
		p.protected, protectionOf(p.protected), p.service, describePort(p.PortConfig))
}

// OpenPorts returns those of a service.
func OpenPorts(spec *swarm.ServiceSpec) (open []OpenPort) {
	routes := route.OfSpec(spec)
	for _, port := range PublicTCPPorts(spec) {
		i := slices.IndexFunc(routes, func(r route.Route) bool { return r.Gated() && r.Redirect == "" && uint32(r.Port) == port.TargetPort })
		if i >= 0 {
			open = append(open, OpenPort{PortConfig: port, service: spec.Name, protected: routes[i]})
		}
	}
	return open
}

// PublicTCPPorts returns the TCP ports of a service that answer on all addresses, or on a public one.
func PublicTCPPorts(spec *swarm.ServiceSpec) (public []swarm.PortConfig) {
	if spec.EndpointSpec == nil {
		return nil
	}

	for _, port := range spec.EndpointSpec.Ports {
		addresses := hostaddr.Of(spec.Labels, port)
		if protocolOf(port) == "tcp" && (addresses == nil || slices.ContainsFunc(addresses, site.PublicText)) {
			public = append(public, port)
		}
	}
	return public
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
