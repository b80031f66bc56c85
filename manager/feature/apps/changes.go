package apps

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy"
	"skein/manager/lineage"
	"skein/manager/store"
)

// This file makes the health of a site start from the last change of its stack, so that it contradicts no verdict without a new cause.

const (
	// reportLag is how long after its answer a request may be counted.
	reportLag = 2 * route.ReportBusy
	// outageLife is how long the outage of a verdict stands if the leader cannot tell whether it has ended.
	outageLife = 2 * testEvery
)

// change is the last one that may have altered the answers of a service. A front server answers for the services behind it, so the
// changes of its whole stack count.
type change struct {
	// What was counted before ended does not speak against the service, since the change may have been the fix.
	ended  time.Time
	outage *outage // nil unless a deploy has left the service down
}

type outage struct {
	answers.Down
	found time.Time
	// neverWorked says that no route of the service has worked yet. One good response on any of them ends such an outage.
	neverWorked bool
}

// lastChanges returns that of each service, by id.
func lastChanges(tx store.ReadTx) map[string]change {
	changes := map[string]change{}
	stacks := map[string][]*store.Service{}
	for _, svc := range tx.Services() {
		changes[svc.Id] = change{ended: lastUpdate(svc)}
		if stack := svc.Spec.Labels[api.StackLabel]; stack != "" && !svc.Job() {
			stacks[stack] = append(stacks[stack], svc)
		}
	}
	for stack, services := range stacks {
		var last deploy.Ending
		// Without the record the counts still decide. The rule for failed deploys reports the error.
		_ = store.Try(func() { last = lastVerdict(tx, stack) })
		ofStack := changeOfStack(tx, services, last)
		for _, svc := range services {
			if ofStack.outage != nil && ofStack.outage.Service == svc.Name {
				changes[svc.Id] = ofStack
			} else {
				changes[svc.Id] = change{ended: ofStack.ended}
			}
		}
		_ = store.Try(func() { addRoutesThatNeverWorked(tx, stack, changes) })
	}
	return changes
}

func addRoutesThatNeverWorked(tx store.ReadTx, stack string, changes map[string]change) {
	all, tested := deploy.NeverWorked(tx, stack)
	for _, down := range all {
		svc := tx.ServiceByName(down.Service)
		if svc == nil || !route.IsRouted(svc.Spec) || changes[svc.Id].outage != nil {
			continue
		}

		c := changes[svc.Id]
		c.outage = &outage{Down: down, found: tested, neverWorked: true}
		changes[svc.Id] = c
	}
}

func lastVerdict(tx store.ReadTx, stack string) deploy.Ending {
	// A rotation that is to blame shows in the updates that it has paused or rolled back.
	rotation := answers.Rollouts.Get(tx, stack).Value
	if fault := rotation.Site.Fault; fault != nil && fault.Excuse != "" {
		return deploy.Ending{At: rotation.Failed, Down: fault.Down}
	}
	return deploy.LastChange(tx, stack)
}

func lastUpdate(svc *store.Service) time.Time { return time.Unix(0, svc.UpdateStatus.GetCompleted()) }

func changeOfStack(tx store.ReadTx, services []*store.Service, last deploy.Ending) (c change) {
	if last.Settled {
		c.ended = last.At.Add(reportLag)
	}
	for _, svc := range services {
		if lastUpdate(svc).After(c.ended) {
			c.ended = lastUpdate(svc)
		}
	}
	updatedSince := func(svc *store.Service) bool {
		return time.Unix(0, svc.UpdateStatus.GetStarted()).After(last.At) && lastUpdate(svc).After(last.At)
	}
	pausedHalfway := func(svc *store.Service) bool {
		paused := svc.UpdateStatus.GetState() == string(swarm.UpdateStatePaused)
		return paused && len(answers.VersionOf(tx, svc.Id, func(*store.Task) bool { return true }).Revisions) > 1
	}
	leftToOldTask := func(svc *store.Service) bool {
		paused := svc.UpdateStatus.GetState() == string(swarm.UpdateStatePaused)
		return paused && svc.Name == last.Down.Service && answers.VersionOf(tx, svc.Id, lineage.UpToDate(tx, svc)).Tasks == 0
	}
	if last.Down != nil && !slices.ContainsFunc(services, updatedSince) && !slices.ContainsFunc(services, leftToOldTask) {
		c.outage = &outage{Down: *last.Down, found: last.At}
		// A paused update has left old tasks, which may serve some clients.
		c.outage.Partial = last.Down.Partial || slices.ContainsFunc(services, pausedHalfway)
	}
	return c
}

// outageTests has the times at which test requests last showed the outage of a verdict, and at which they or clients showed its end.
type outageTests struct{ failed, passed time.Time }

func (t *outageTests) note(o *outage, tests []diagnose.TestAnswer, now time.Time) {
	switch {
	case len(tests) == 0:
	case o.showsIn(tests):
		t.failed = now
	default:
		t.passed = now
	}
}

func (o *outage) showsIn(tests []diagnose.TestAnswer) bool {
	if o.neverWorked {
		return !slices.ContainsFunc(tests, answers.ProvesRunning)
	}

	refused := 0
	for _, a := range tests {
		if symptom := answers.SymptomOfTest(a); symptom == health.Refuses {
			refused++
		} else if symptom != "" {
			return true
		}
	}
	return o.Symptom == health.Refuses && refused == len(tests) // A route such as /static has no front page.
}

// needsTests reports whether test requests have yet to show the end of the outage, which may be nil.
func (o *outage) needsTests(t outageTests) bool {
	return o != nil && o.Tested && !t.passed.After(o.found)
}

// servesMost reports whether most of the counted requests were free of the outage's symptom.
func (o *outage) servesMost(clients route.Counters) bool {
	served := answers.Good(clients)
	if o.Symptom == health.RedirectLoop {
		served -= min(served, clients.Redirects)
	}
	return 2*served > clients.Requests
}

// isOverForClients reports whether the requests since the verdict show the end of an outage that clients can end. It may be nil.
func (o *outage) isOverForClients(h history, now time.Time) bool {
	if o != nil && o.neverWorked {
		clients := h.since(o.found).sum()
		return answers.Good(clients) > clients.Redirects // The proxy itself may have redirected them.
	}
	if o == nil || o.Tested {
		return false
	}

	clients := h.since(o.found).latest(enough, now).sum()
	if !o.Partial {
		return o.servesMost(clients)
	}

	// Some pages worked all along, so a few good responses prove nothing. A quiet site may never have more of them.
	if clients.Requests < enough && now.Sub(o.found) < outageLife {
		return false
	}
	count := answers.CountOf(clients)
	hasFewErrors := 100*clients.Errors < degradedPercent*clients.Requests
	if o.Symptom == health.Requests {
		return hasFewErrors && 2*count.Failed < count.Requests
	}
	return hasFewErrors && o.servesMost(clients)
}

// leftDown keeps up the outage that a deploy has found, until the kind of request that showed it is answered well.
func (v *verdict) leftDown(o *outage, tests outageTests, h history, leaderSince time.Time) {
	if o == nil || tests.passed.After(o.found) || o.isOverForClients(h, v.now) {
		return
	}

	if o.neverWorked && v.Wanted == 0 {
		return // Without tasks, no request could end it.
	}

	// A later leader does not know whether the one before it saw the site recover.
	clientsCanEndIt := !o.Tested || o.neverWorked
	sawAllClients := clientsCanEndIt && !leaderSince.IsZero() && leaderSince.Before(o.found)
	isFresh := v.now.Sub(o.found) < outageLife || v.now.Sub(tests.failed) < outageLife
	if !isFresh && !sawAllClients {
		return
	}

	state := health.Down
	if o.Partial || !o.neverWorked && o.servesMost(h.since(o.found).latest(enough, v.now).sum()) {
		state = health.Degraded
	}
	v.add(state, o.Symptom, "the last change ended with failing requests: %s", o.Text)
}
