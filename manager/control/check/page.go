package check

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/errkind"
)

// ClaimForPage takes a host for the managers' web page, unless a service has it. See Overtaken.
func ClaimForPage(tx store.WriteTx, host string) error {
	for _, svc := range tx.Services() {
		if publishes(svc.Spec, route.HTTPSPort) {
			return errkind.Conflict("service %s publishes port %d, so it would get the requests for the page: give it a route instead", svc.Name, route.HTTPSPort)
		}
		for _, spec := range claimed(tx, svc) {
			if hasHost(spec, host) {
				return errkind.Conflict("host %s belongs to %s: give the page a host of its own", host, owner(spec))
			}
		}
	}
	addClaim(tx)
	return nil
}

// sparePage refuses the page's host with any path: scripts from there could act as whoever is logged in.
func sparePage(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	if host := routestate.Page(tx).Host; hasHost(spec, host) {
		return errkind.Conflict("service %s: host %s belongs to the cluster's web page: use another host", spec.Name, host)
	}
	return nil
}

func hasHost(spec *swarm.ServiceSpec, host string) bool {
	return slices.ContainsFunc(route.Of(spec.Labels), func(r route.Route) bool { return r.Host == host })
}
