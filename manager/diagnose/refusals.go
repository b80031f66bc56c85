package diagnose

import (
	"net/http"

	"skein/manager/api/health"
	"skein/manager/api/route"
)

// This file weighs a test request that an app refuses against what its visitors get. Most APIs serve nothing at their route's own path.

// hasOneRoute reports whether the traffic of the service, which is counted as a whole, is that of one route.
func (s *service) hasOneRoute() bool {
	leadsToTasks := func(r route.Route) bool { return r.Redirect == "" }
	return len(where(route.OfSpec(&s.Spec), leadsToTasks)) == 1
}

// reachesHandlers reports whether visitors' requests get past the app's router. A handler that fails proves that too.
func reachesHandlers(seen health.Traffic) bool {
	ofProxy := seen.Statuses[http.StatusBadGateway] + seen.Statuses[http.StatusServiceUnavailable] + seen.Statuses[http.StatusGatewayTimeout]
	return seen.Succeeded > 0 || seen.Errors > ofProxy
}

// refusesOnlyTests reports whether the status of the test requests says nothing about the route, because few of its visitors get it.
func (s *service) refusesOnlyTests(status int) bool {
	h := s.health()
	isRare := 5*h.Traffic.Statuses[status] < h.Traffic.Requests
	return s.hasOneRoute() && reachesHandlers(h.Traffic) && isRare && !h.Has(health.Refuses)
}

// hasNeverWorked reports whether it is known that no visitor has ever reached the service's handlers. The traffic in its health cannot
// tell, because that begins anew with each release. The leader's totals outlast a release, but begin with its term.
func (s *service) hasNeverWorked() bool {
	counted := s.openRequests()
	coversWholeLife := counted.Complete && counted.Since.Before(s.CreatedAt)

	total := health.Traffic{Errors: counted.Total.Errors, Succeeded: counted.Total.Succeeded(), Statuses: counted.Total.Statuses.Map()}
	return coversWholeLife && !reachesHandlers(total)
}

// refusalHint names the usual cause of a status, unless visitors show that it cannot be the cause.
func (s *service) refusalHint(r route.Route, status int) Fix {
	switch status {
	case http.StatusBadRequest, http.StatusMisdirectedRequest:
		if !reachesHandlers(s.health().Traffic) || !s.hasOneRoute() {
			return Fix{}.WithNote("Apps refuse a plain GET when %s is not among their allowed hosts, or when port %d expects TLS.", r.Host, r.Port)
		}
	case http.StatusNotFound:
		// The successes may be another route's. But if they are this one's, strip-path breaks the app.
		if r.Path != "/" && !r.StripPath && s.hasNeverWorked() {
			return Fix{}.WithNote("The app gets the path with its prefix %s. If it expects none, give the route strip-path.", r.Path)
		}
	}
	return Fix{}
}
