package check

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/webports"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/errkind"
)

const maxNamed = 10 // holders of ports in the warnings of one request

var webPorts = []uint32{route.HTTPPort, route.HTTPSPort}

// FirstRoute reports whether spec, which may be nil, has the cluster's first route: nodes are then asked who has their ports.
func FirstRoute(tx store.ReadTx, spec *swarm.ServiceSpec) bool {
	return spec != nil && len(route.Of(spec.Labels)) > 0 && !anyRoute(tx)
}

func anyRoute(tx store.ReadTx) bool {
	return routestate.Page(tx).Host != "" || slices.ContainsFunc(tx.Services(), func(s *store.Service) bool { return len(route.Of(s.Spec.Labels)) > 0 })
}

func publishes(spec *swarm.ServiceSpec, port uint32) bool {
	return spec.EndpointSpec != nil && slices.ContainsFunc(spec.EndpointSpec.Ports, func(p swarm.PortConfig) bool {
		return p.PublishedPort == port && (p.Protocol == "" || p.Protocol == "tcp")
	})
}

// checkPublished refuses to publish a port that the proxies have.
func checkPublished(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	for _, port := range webPorts {
		if publishes(spec, port) && anyRoute(tx) && !slices.ContainsFunc(tx.Services(), func(s *store.Service) bool { return publishes(s.Spec, port) }) {
			return errkind.Conflict("service %s: port %d/tcp serves the cluster's routes: %s", spec.Name, port, adviceOnProxyPort(spec))
		}
	}
	return nil
}

// adviceOnProxyPort names only the steps that a service still lacks.
func adviceOnProxyPort(spec *swarm.ServiceSpec) string {
	advice := "give the service a route and do not publish the port, or publish another port"
	if len(route.Of(spec.Labels)) > 0 {
		advice = "the service has a route, so do not publish the port"
	}

	if spec.Labels[api.StackLabel] != "" {
		advice += "\n" + webports.Override(spec)
	}
	return advice
}

// takenPorts names who keeps the proxies from their ports.
func takenPorts(tx store.ReadTx, spec *swarm.ServiceSpec, hosts []dispatcher.NodeFacts) (warnings []string) {
	specs := []*swarm.ServiceSpec{spec}
	for _, s := range tx.Services() {
		if s.Name != spec.Name {
			specs = append(specs, s.Spec)
		}
	}
	if !FirstRoute(tx, spec) {
		hosts = nil // the proxies themselves are among the holders
	}
	for _, port := range webPorts {
		if i := slices.IndexFunc(specs, func(s *swarm.ServiceSpec) bool { return publishes(s, port) }); i >= 0 {
			warnings = append(warnings, fmt.Sprintf("routes are not served on port %d while service %s publishes it", port, specs[i].Name))
		}
		for _, h := range hosts {
			for _, u := range h.Ports {
				if u.Protocol == "tcp" && u.Port == port && len(warnings) < maxNamed {
					warnings = append(warnings, fmt.Sprintf("routes are not served on port %d of node %s while %q has it", port, h.Hostname, u.Holder))
				}
			}
		}
	}
	return warnings
}
