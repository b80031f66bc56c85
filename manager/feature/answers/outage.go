package answers

import (
	"net/http"
	"slices"
	"time"

	"skein/manager/api/health"
	"skein/manager/store"
)

// outage is the evidence that a service is down. It comes from test requests if those fail, and else from clients.
type outage struct {
	certain       bool      // there are enough failures for "skein status" to call it so
	last          time.Time // of the failures
	mayBeStarting bool
	// Neither is set if the old version has not answered the same requests.
	oldFails, oldServes bool
}

// startingStatuses are what an app, or a server in front of it, answers until it has started.
var startingStatuses = []int{http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

func (r *review) outage() outage {
	failing := r.failingRoutes()
	if len(failing) == 0 {
		return r.outageOfClients()
	}
	seen := outage{certain: true, mayBeStarting: true, oldFails: r.old.Tasks > 0}
	for _, name := range failing {
		old, next := r.routes[name].old, r.routes[name].next
		starts := SymptomOfTest(next.answer) == health.Hangs || slices.Contains(startingStatuses, next.answer.Status)
		seen.last = latestOf(seen.last, next.at)
		seen.mayBeStarting = seen.mayBeStarting && starts
		seen.oldFails = seen.oldFails && old.keepsFailing()
		seen.oldServes = seen.oldServes || old.passes()
	}
	return seen
}

func (r *review) outageOfClients() outage {
	recent := r.recent()
	seen := outage{certain: showsOutage(recent), last: r.samples().lastTime(servesNone)}
	starting := recent.GaveUp
	for _, status := range startingStatuses {
		starting += recent.Statuses.Map()[status]
	}
	seen.mayBeStarting = 2*starting > recent.Requests
	if old := r.samples().after(r.now.Add(-retryClients)).sum().Old; old.Requests > 0 {
		seen.oldFails = servesNone(old)
		seen.oldServes = !seen.oldFails
	}
	return seen
}

// timeToStart returns how long the changed services may need before they answer.
func (r *review) timeToStart() (longest time.Duration) {
	for _, name := range r.suspects() {
		svc := r.tx.ServiceByName(name)
		if svc == nil {
			continue
		}
		if !hasHealthCheck(svc) {
			longest = max(longest, startPatience)
		}
		if config := svc.Spec.UpdateConfig; config != nil {
			longest = max(longest, config.Monitor)
		}
	}
	return longest
}

func hasHealthCheck(svc *store.Service) bool {
	c := svc.Spec.TaskTemplate.ContainerSpec
	return c != nil && c.Healthcheck != nil && len(c.Healthcheck.Test) > 0 && c.Healthcheck.Test[0] != "NONE"
}

// suspects returns the changed services that may be behind the service's answers. There is at least one.
func (r *review) suspects() []string {
	names := r.change.backendsOf(r.tx, r.svc)
	if r.change.Services[r.svc.Name] != Unchanged {
		return append([]string{r.svc.Name}, names...)
	}
	if len(names) == 0 { // only jobs have run
		return r.change.written()
	}
	return names
}
