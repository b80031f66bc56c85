package answers

import (
	"net/http"
	"slices"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/runtime/instant"
)

// outage is the evidence that a service is down. It comes from test requests if those fail, and else from clients.
type outage struct {
	certain       bool      // there are enough failures for "skein status" to call it so
	last          time.Time // of the failures
	mayBeStarting bool
	// None of these is set if the old version has not answered the same requests.
	oldFails, oldServes, oldOverloaded bool
	// oldIsSlow says that its failures are timeouts, or the statuses of an app that is not there.
	oldIsSlow bool
}

// checkOutage is the check for a service that may be down.
func (r *review) checkOutage() finding {
	d, seen := r.doubt, r.outage()
	if seen.oldFails {
		d.oldFailed = r.now
	}

	deadline := r.deadlineOfOutage(seen)
	if r.now.Before(deadline) || !r.heard().After(d.settled) {
		return finding{kind: doubted}
	}
	stillDown := seen.certain && !seen.last.Before(deadline)
	oldIsUnclear := r.old.Tasks > 0 && !seen.oldFails && !seen.oldServes && !seen.oldOverloaded
	if (!stillDown || oldIsUnclear) && r.now.Before(deadline.Add(patience)) {
		return finding{kind: doubted}
	}
	// No more answers come, so the last ones stand, unless they were few or those of a start.
	if stillDown || seen.certain && !seen.mayBeStarting {
		fault := r.faultOfOutage(seen)
		fault.Down = r.down()
		return faultFound(fault)
	}
	return finding{}
}

// deadlineOfOutage returns when the service must be up again.
func (r *review) deadlineOfOutage(seen outage) time.Time {
	d := r.doubt
	if backends := r.change.BackendsOf(r.tx, r.svc); seen.oldFails && len(backends) > 0 {
		return r.deadlineOfBackends(seen, backends)
	}

	// The new version may take as long to recover from a shared cause as from its start.
	deadline := instant.Latest(d.settled, instant.Earliest(d.oldFailed, d.settled.Add(maxWait-patience))).Add(patience)
	if seen.mayBeStarting {
		deadline = instant.Latest(deadline, d.settled.Add(r.timeToStart(r.suspects())))
	}
	if config := r.svc.Spec.UpdateConfig; config != nil && r.change.Services[r.svc.Name] != Unchanged {
		// A long monitor time is how owners allow for a start that fails with any status.
		deadline = instant.Latest(deadline, time.Unix(0, r.next.oldest.Started).Add(config.Monitor/2))
	}
	return deadline
}

// deadlineOfBackends is for an outage that both versions of a reverse proxy pass on. The changed backends get the time that they would
// get behind an unchanged one.
func (r *review) deadlineOfBackends(seen outage, backends []string) time.Time {
	settled := r.doubt.settled
	if !r.lasting.failingSince.IsZero() && !r.change.has(Planned, Starting) && !r.callers.areToCome(r) {
		// With depends_on, the reverse proxy is replaced some seconds after the errors have begun.
		settled = instant.Earliest(settled, instant.Latest(r.lasting.failingSince, SettledAround(r.tx, r.svc, r.now)))
	}

	if seen.mayBeStarting {
		return settled.Add(max(patience, r.timeToStart(backends)))
	}
	return settled.Add(patience)
}

// startingStatuses are what an app, or a server in front of it, answers until it has started.
var startingStatuses = []int{http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// isSlowOrAbsent reports whether a response is one that an app gives while it starts, and also when it is overloaded.
func isSlowOrAbsent(a diagnose.TestAnswer) bool {
	return SymptomOfTest(a) == health.Hangs || slices.Contains(startingStatuses, a.Status)
}

// failsLikeAStart reports whether most failures are those of an app that has yet to start.
func failsLikeAStart(c route.Counters) bool { return 2*startingFailures(c) > CountOf(c).Failed }

func startingFailures(c route.Counters) uint64 {
	failures := c.GaveUp
	for status, n := range c.Statuses.Map() {
		if slices.Contains(startingStatuses, status) {
			failures += n
		}
	}
	return failures
}

func (r *review) outage() outage {
	seen := r.outageOfClients()
	if failing := r.failingRoutes(); len(failing) > 0 {
		seen = r.outageOfRoutes(failing)
	}

	// Old tasks that do the work of more replicas than they are may fail for that alone, which says nothing about the new version.
	// Nor does a test request that has waited in their queue.
	queue := &r.clients.overload
	oldServesClients := Good(r.samples().after(r.now.Add(-retryClients)).sum().Old) > 0
	isOverloaded := r.old.Tasks < r.before.Tasks || queue.isOverloaded(&queue.old) && oldServesClients
	if seen.oldFails && seen.oldIsSlow && isOverloaded {
		seen.oldFails = false
		seen.oldOverloaded = true
	}
	return seen
}

func (r *review) outageOfRoutes(failing []string) outage {
	seen := outage{certain: true, mayBeStarting: true, oldFails: r.old.Tasks > 0}
	for _, name := range failing {
		old, next := r.routes[name].old, r.routes[name].next
		seen.last = instant.Latest(seen.last, next.at)
		seen.mayBeStarting = seen.mayBeStarting && isSlowOrAbsent(next.answer)
		seen.oldFails = seen.oldFails && old.keepsFailing()
		seen.oldIsSlow = seen.oldIsSlow || isSlowOrAbsent(old.answer)
		seen.oldServes = seen.oldServes || old.passes()
	}
	return seen
}

func (r *review) outageOfClients() outage {
	recent := r.recent()
	seen := outage{certain: showsOutage(recent), last: r.samples().lastTime(servesNone)}
	seen.mayBeStarting = 2*startingFailures(recent) > recent.Requests
	if old := r.samples().after(r.now.Add(-retryClients)).sum().Old; old.Requests > 0 {
		// Both versions of a reverse proxy pass on the errors of a changed backend, and by chance one gets a few more of them.
		sharesErrors := 2*badAnswers(old) > old.Requests && len(r.change.BackendsOf(r.tx, r.svc)) > 0
		seen.oldFails = servesNone(old) || sharesErrors
		seen.oldServes = !seen.oldFails
		seen.oldIsSlow = failsLikeAStart(old)
	}
	return seen
}

// timeToStart returns how long some changed services may need before they answer.
func (r *review) timeToStart(services []string) time.Duration {
	longest := r.longestMonitor(services)
	for _, name := range services {
		if svc := r.tx.ServiceByName(name); svc != nil && !hasHealthCheck(svc) {
			longest = max(longest, startPatience)
		}
	}
	return longest
}

func (r *review) longestMonitor(services []string) (longest time.Duration) {
	for _, name := range services {
		if svc := r.tx.ServiceByName(name); svc != nil && svc.Spec.UpdateConfig != nil {
			longest = max(longest, svc.Spec.UpdateConfig.Monitor)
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
	names := r.change.BackendsOf(r.tx, r.svc)
	if r.change.Services[r.svc.Name] != Unchanged {
		return append([]string{r.svc.Name}, names...)
	}
	if len(names) == 0 { // only jobs have run
		return r.change.written()
	}
	return names
}
