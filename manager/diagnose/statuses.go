package diagnose

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/route"
)

// checkStatuses explains the statuses that a fifth of the clients have got lately. Whether they are a problem is for the leader to say.
func (s *service) checkStatuses() (found []Finding) {
	seen, routes := s.health().Traffic, route.OfSpec(&s.Spec)
	for _, status := range slices.Sorted(maps.Keys(seen.Statuses)) {
		n := seen.Statuses[status]
		if !s.isFrequent(status) || status == route.ClientGone {
			continue
		}
		f := problem("status", Fix{}, "%d of the last %d requests got %d %s", n, seen.Requests, status, http.StatusText(status))
		switch status {
		case http.StatusUnauthorized, http.StatusNotFound: // scanners get these from any site
			if f.Severity = checkup.Advice; status == http.StatusUnauthorized && len(s.running) > 1 && !routes[0].Sticky {
				f.Fix = f.Fix.WithNote("If each task keeps sessions of its own, the route must be sticky.")
			} else if status == http.StatusNotFound && slices.ContainsFunc(s.routes(), func(o route.Status) bool { return o.Host == routes[0].Host && o.ServiceID != s.ID }) {
				f.Fix = f.Fix.WithNote("Another service shares host %s, and may lack a route for those paths. The route's option log shows them.", routes[0].Host)
			}
		case http.StatusRequestEntityTooLarge:
			for _, r := range where(routes, func(r route.Route) bool { return r.MaxBody > 0 }) {
				f = f.With(fmt.Sprintf("route %s has a max-body of %s", r, printable.Bytes(r.MaxBody)))
			}
		case http.StatusGatewayTimeout, http.StatusRequestTimeout:
			for _, r := range where(routes, func(r route.Route) bool { return r.Timeout > 0 }) {
				f = f.With(fmt.Sprintf("route %s has a timeout of %v", r, r.Timeout))
			}
		case http.StatusBadGateway:
			f.Fix = f.Fix.WithNote("A route answers so when the task closes the connection, or speaks no plain HTTP on that port.")
		}
		if s.health().Has(health.Refuses) && len(f.Details) == 0 && f.Fix.Note == "" {
			continue // That condition says the same.
		}
		if !s.health().Has(health.Requests, health.Slow, health.Hangs, health.Refuses) {
			f.Severity = checkup.Advice
		}
		// Scanners give these to any site, so they are worth a word only with a hint.
		everyday := slices.Contains([]int{http.StatusUnauthorized, http.StatusNotFound}, status)
		if !everyday || f.Fix.Note != "" {
			found = append(found, f)
		}
	}
	return found
}

func (s *service) isFrequent(status int) bool {
	seen := s.health().Traffic
	n := seen.Statuses[status]
	return n >= often && 5*n >= seen.Requests && len(route.OfSpec(&s.Spec)) > 0
}

// checkLongPolls names the clients that give up on a service that fails or is slow. Any site with long polls has such clients.
func (s *service) checkLongPolls() []Finding {
	if !s.isFrequent(route.ClientGone) || !s.health().Has(health.Requests, health.Slow) {
		return nil
	}

	seen := s.health().Traffic
	fix := Fix{}.WithNote("Long polls end in the same way.")
	return []Finding{problem("status", fix, "%d of the last %d clients gave up before the answer came", seen.Statuses[route.ClientGone], seen.Requests)}
}
