package servicestatus

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/reason"
)

// routeWatch is the time that nodes get to look at the tasks that a change of routes leaves running.
const routeWatch = 5 * time.Second

// unreachable reports whether a task's node says that it does not listen where a route leads.
func unreachable(t *store.Task) bool { return t.Status.Why().Code == reason.RouteUnreachable }

// routesJudged returns from when unreachable speaks of the current routes; zero if it has all along.
func (r *reading) routesJudged(t *store.Task) time.Time {
	if t.Revision == r.svc.Revision || !r.rerouted && !unreachable(t) {
		return time.Time{}
	}
	i := slices.IndexFunc(r.svc.Revisions, func(rev *api.Revision) bool { return rev.Number == r.svc.Revision })
	return time.Unix(0, r.svc.Revisions[i].Created).Add(routeWatch)
}

// rerouted reports whether a route leads to a port that none of the previous spec led to.
func rerouted(svc *store.Service) bool {
	if svc.Previous == nil {
		return false
	}
	before := route.OfSpec(svc.Previous)
	return slices.ContainsFunc(route.OfSpec(svc.Spec), func(now route.Route) bool {
		return now.Port != 0 && !slices.ContainsFunc(before, func(then route.Route) bool { return then.Port == now.Port })
	})
}
