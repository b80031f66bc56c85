// Package routestate has what is stored for the proxies, and the rules that changes of services must keep for them.
package routestate

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Documents that other parts write, and remove, and that proxies follow.
const (
	Certificates store.Collection[route.Certificate] = route.CertificateCollection
	Challenges   store.Collection[route.Challenge]   = route.ChallengeCollection
	Splits       store.Collection[route.Split]       = route.SplitCollection // by service id
)

// CatchAll is the route for any host.
type CatchAll struct {
	route.Route
	Service *store.Service // nil: there is no such route
	taken   map[string]bool
}

// FindCatchAll reads all routes.
func FindCatchAll(tx store.ReadTx) CatchAll {
	c := CatchAll{taken: map[string]bool{Page(tx).Host: true}}
	for _, svc := range tx.Services() {
		for _, r := range route.Of(svc.Spec.Labels) {
			if c.taken[r.Host] = true; r.Host == route.AnyHost && (c.Service == nil || OlderFirst(svc, c.Service) < 0) {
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

// CheckAnyHost refuses a second service for any host, and a route for the domain of another stack's customer.
func CheckAnyHost(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	wanted := route.Of(spec.Labels)
	if len(wanted) == 0 {
		return nil
	}
	c := FindCatchAll(tx)
	if slices.ContainsFunc(wanted, func(r route.Route) bool { return r.Host == route.AnyHost }) {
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

// OlderFirst orders services that want the same route.
func OlderFirst(a, b *store.Service) int {
	return cmp.Or(cmp.Compare(a.Meta.GetCreated(), b.Meta.GetCreated()), cmp.Compare(a.Id, b.Id))
}
