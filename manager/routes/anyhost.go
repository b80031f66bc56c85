package routes

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// CatchAll is the route for any host.
type CatchAll struct {
	route.Route
	Service *store.Service // nil: there is no such route
	taken   map[string]bool
}

// FindCatchAll reads all routes.
func FindCatchAll(tx store.ReadTx) CatchAll {
	c := CatchAll{taken: map[string]bool{}}
	for _, svc := range tx.Services() {
		for _, r := range route.Of(svc.Spec.Labels) {
			if c.taken[r.Host] = true; r.Host == route.AnyHost && (c.Service == nil || olderFirst(svc, c.Service) < 0) {
				c.Route, c.Service = r, svc
			}
		}
	}
	return c
}

// Gets reports whether the requests for a host go to the route: no other has that host, with whatever path.
func (c CatchAll) Gets(host string) bool {
	return c.Service != nil && !c.taken[host] && !c.taken[route.Wildcard(host)]
}

// Agreed has the domains for which a node has a client, no certificate, and the app's consent. It is for one receiver.
func (p *Proxies) Agreed() <-chan string { return p.agreed }

// passOn drops what finds no room: nodes repeat it.
func (p *Proxies) passOn(domains []string) {
	for _, name := range domains[:min(len(domains), route.MaxReportedDomains)] {
		if route.IsDomain(name) {
			select {
			case p.agreed <- name:
			default:
			}
		}
	}
}

// CheckAnyHost refuses a second service for any host, and a route for the domain of another stack's customer.
func CheckAnyHost(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	wanted := route.Of(spec.Labels)
	if len(wanted) == 0 {
		return nil
	}
	c := FindCatchAll(tx)
	if slices.ContainsFunc(wanted, func(r route.Route) bool { return r.Host == route.AnyHost }) {
		if level := tx.Cluster().GetFeatureLevel(); level < api.LevelGates {
			return api.LevelTooLow("service %s: route * needs feature level %d, the cluster has %d", spec.Name, api.LevelGates, level)
		}
		if c.Service != nil && c.Service.Name != spec.Name {
			return errkind.Conflict("service %s: route *: service %s has it, and only one may: remove it there first", spec.Name, c.Service.Name)
		}
	}
	for _, r := range wanted {
		if c.Gets(r.Host) && c.Service.Spec.Labels[api.StackLabel] != spec.Labels[api.StackLabel] && Certificates.Get(tx, route.ACMEPrefix+r.Host).Value.Domain {
			return errkind.Conflict("service %s: route %s: the host is a customer's domain of service %s: an admin frees it with: skein certificate rm %s",
				spec.Name, r, c.Service.Name, r.Host)
		}
	}
	return nil
}
