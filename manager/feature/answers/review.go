package answers

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/store"
)

// This file has the rules for one routed service. docs/concepts/answers.md states them for users.

const (
	// patience is how long a new version may fail requests after the stack has settled.
	patience = 15 * time.Second
	// startPatience replaces it for an app that may still be starting, and has no health check to say so.
	startPatience = time.Minute
	// warmUp is the part of patience whose failures are left out of a comparison with the old version.
	warmUp = 10 * time.Second
	// maxWait bounds each wait for something else than the new version: for the stack to settle, for a cause that both versions share to
	// pass, and for enough requests to compare.
	maxWait = time.Minute
	// reportLag is how long requests may be reported after they were answered.
	reportLag = route.ReportBusy + 2*Poll
	// retryClients is how long a version that only clients can show to work gets none of them.
	retryClients = 7 * time.Second
	// enoughToAcquit requests seldom hide a version that fails a fifth of them.
	enoughToAcquit = 40
)

// regression applies without anybody having asked for it, so it takes only gross differences.
var regression = Rule{Margin: 0.1, Failures: Fewest, Chance: 1e-4}

// watch is what this leader has seen of the answers of one routed service. The next leader gathers its own evidence.
type watch struct {
	opened, looked bool

	clients      Series
	liveSince    time.Time // when clients began to meet what is now judged
	allLive      bool      // that was all new tasks of the change
	clearedAt    time.Time // the end of the last doubt
	sharedErrors Count     // of the new version, when the old one did no better
	hadErrors    bool      // clients met more than usual

	earlierFailures []route.Failure // those that proxies had named before the first look

	routes          map[string]*routeTests
	round           *round
	asked           time.Time
	unansweredSince time.Time

	doubt *doubt

	allClients   Series    // counts the responses of every version as new
	failingSince time.Time // since when most of those are errors; zero: they are not
	readySince   time.Time // since when all new tasks of the change serve
	lastChance   time.Time // from when further errors of that spell fail the change

	suspicion         *Suspicion
	callersChanged    time.Time
	exempt            bool
	backends          *backendComparison
	firstBackendError time.Time
	backendsDeadline  time.Time // from which no backend waits any more; zero: none has waited
	backendsClearedAt time.Time // the end of the last comparison
}

// doubt lasts while a service looks worse than before.
type doubt struct {
	since        time.Time // not before the last changed service has started
	settled      time.Time
	wasDown      bool
	oldFailed    time.Time // when the old version last failed alike
	sharingSince time.Time // since when both versions get clients; zero: they do not
}

// review is one look at one routed service.
type review struct {
	*watch
	site      *Site
	tx        store.ReadTx
	rec       *Record
	change    Change
	svc       *store.Service
	before    Before
	traffic   route.Traffic
	old, next Version // old has no task if none can be asked
	now       time.Time
}

func (r *review) decide(out *Outcome) {
	phase := r.change.Services[r.svc.Name]
	r.clients.Read(r.traffic, r.old.Revisions, r.next.Revisions, r.now)
	if phase != Unchanged && r.site.source.Comparing != nil {
		r.site.source.Comparing(r.svc.Id, r.before.Old)
	}

	r.allClients.Read(r.traffic, nil, slices.Collect(maps.Keys(r.traffic.Revisions)), r.now)
	r.trackFailingSpell()
	r.compareBackends(out)
	r.judgeSuspicion(out)
	if r.rec.Fault != nil {
		return
	}

	if r.next.Tasks == 0 { // Its tasks decide meanwhile.
		if phase != Unchanged && phase != Done && len(r.before.Old) > 0 {
			r.rec.Unheard = append(r.rec.Unheard, r.svc.Name)
			out.holds[r.svc.Id] = hold{keeps: r.old.Tasks > 0, recall: r.inheritedRecall()}
		}
		return
	}
	if ready := r.change.stage().ready; r.liveSince.IsZero() || ready && !r.allLive {
		r.liveSince = r.now
		r.allLive = ready
		r.readySince = r.now
	}

	r.hadErrors = r.hadErrors || r.failsMoreThanUsual()
	if r.doubt == nil && r.looksWorse() {
		r.doubt = &doubt{since: r.now}
	}
	awaitsTests := r.askRoutes()
	if r.doubt != nil {
		r.resolveDoubt()
	}
	awaitsRecovery := r.doubt == nil && r.suspicion == nil && r.judgeLastingErrors()

	switch {
	case r.doubt != nil:
		recall := r.recall()
		r.rec.Doubted = append(r.rec.Doubted, r.svc.Name)
		out.Waits[r.svc.Name] = r.describeDoubt(recall)
		out.holds[r.svc.Id] = hold{keeps: r.old.Tasks > 0, recall: recall}
	case awaitsRecovery:
		r.rec.Doubted = append(r.rec.Doubted, r.svc.Name)
		out.Waits[r.svc.Name] = awaitingRecovery
		out.holds[r.svc.Id] = hold{keeps: r.old.Tasks > 0}
	case awaitsTests && len(r.warnings()) == 0 || r.awaitsOldBackends() || r.awaitsCounts():
		r.rec.Unheard = append(r.rec.Unheard, r.svc.Name)
		out.Waits[r.svc.Name] = ""
		out.holds[r.svc.Id] = hold{keeps: r.old.Tasks > 0}
	default:
		out.Notes = append(out.Notes, r.notes()...)
		out.Warnings = append(out.Warnings, r.warnings()...)
	}
}

func (r *review) looksWorse() bool {
	return r.mayBeDown() && !r.lacksOtherService() || r.canCompare() && r.failsMoreThanUsual()
}

// mayBeDown leaves out the clients of a new service, whose routes the change has not found up.
func (r *review) mayBeDown() bool {
	return len(r.failingRoutes()) > 0 || len(r.before.Old) > 0 && r.mayBeDownForClients()
}

// canCompare reports whether both versions can get the same traffic. Sticky clients stay where they are, each with errors of their own.
func (r *review) canCompare() bool {
	sticky := slices.ContainsFunc(route.OfSpec(r.svc.Spec), func(to route.Route) bool { return to.Sticky })
	return r.old.Tasks > 0 && !sticky && !r.wasDown()
}

// wasDown reports whether the change found the service down. Counts are some seconds old, so an outage that had only just begun shows
// in some errors, and in test requests that all failed.
func (r *review) wasDown() bool {
	if r.before.Down {
		return true
	}
	testable, _ := r.site.source.targets(r.tx, r.svc.Id)
	return r.before.hasManyErrors() && len(testable) > 0 && len(r.routes) == 0
}

// resolveDoubt ends the doubt, finds a fault, or leaves both to a later look.
func (r *review) resolveDoubt() {
	d := r.doubt
	if r.change.has(Starting) || r.awaitsCallers() || r.backends != nil && r.old.Tasks > 0 {
		d.since = latestOf(d.since, r.now.Add(-testPause))
	}
	lastEvent := latestOf(SettledAround(r.tx, r.svc, r.now), r.next.LastStart)
	d.settled = latestOf(d.since, earliestOf(lastEvent, d.since.Add(maxWait)))
	switch {
	case r.mayBeDown() && !r.lacksOtherService():
		d.wasDown = true
		r.judgeOutage()
	case d.wasDown:
		// It has come up. Its clients get a fresh look, while there is an old version to compare with.
		r.endDoubt()
		if r.old.Tasks > 0 {
			r.liveSince = r.clearedAt
		}
	case r.canCompare():
		r.compareVersions()
	default:
		r.endDoubt()
	}
}

func (r *review) endDoubt() {
	r.doubt = nil
	r.clearedAt = r.now.Add(reportLag)
}

// heard returns when all nodes were last known to be alive.
func (r *review) heard() time.Time { return r.now.Add(-r.traffic.Silence) }

// judgeOutage is the rule for a service that may be down.
func (r *review) judgeOutage() {
	d, seen := r.doubt, r.outage()
	if seen.oldFails {
		d.oldFailed = r.now
	}

	deadline := r.deadlineOfOutage(seen)
	if r.now.Before(deadline) || !r.heard().After(d.settled) {
		return
	}
	stillDown := seen.certain && !seen.last.Before(deadline)
	oldIsUnclear := r.old.Tasks > 0 && !seen.oldFails && !seen.oldServes && !seen.oldOverloaded
	if (!stillDown || oldIsUnclear) && r.now.Before(deadline.Add(patience)) {
		return
	}
	// No more answers come, so the last ones stand, unless they were few or those of a start.
	if stillDown || seen.certain && !seen.mayBeStarting {
		r.rec.Fault = r.faultOfOutage(seen)
		r.rec.Fault.Down = r.down()
	} else {
		r.endDoubt()
	}
}

// deadlineOfOutage returns when the service must be up again.
func (r *review) deadlineOfOutage(seen outage) time.Time {
	d := r.doubt
	if backends := r.change.backendsOf(r.tx, r.svc); seen.oldFails && len(backends) > 0 {
		return r.deadlineOfBackends(seen, backends)
	}

	// The new version may take as long to recover from a shared cause as from its start.
	deadline := latestOf(d.settled, earliestOf(d.oldFailed, d.settled.Add(maxWait-patience))).Add(patience)
	if seen.mayBeStarting {
		deadline = latestOf(deadline, d.settled.Add(r.timeToStart(r.suspects())))
	}
	if config := r.svc.Spec.UpdateConfig; config != nil && r.change.Services[r.svc.Name] != Unchanged {
		// A long monitor time is how owners allow for a start that fails with any status.
		deadline = latestOf(deadline, time.Unix(0, r.next.oldest.Started).Add(config.Monitor/2))
	}
	return deadline
}

// deadlineOfBackends is for an outage that both versions of a reverse proxy pass on. The changed backends get the time that they would
// get behind an unchanged one.
func (r *review) deadlineOfBackends(seen outage, backends []string) time.Time {
	settled := r.doubt.settled
	if !r.failingSince.IsZero() && !r.change.has(Planned, Starting) && !r.awaitsCallers() {
		// With depends_on, the reverse proxy is replaced some seconds after the errors have begun.
		settled = earliestOf(settled, latestOf(r.failingSince, SettledAround(r.tx, r.svc, r.now)))
	}

	if seen.mayBeStarting {
		return settled.Add(max(patience, r.timeToStart(backends)))
	}
	return settled.Add(patience)
}

// compareVersions is the rule for a service that fails some requests.
func (r *review) compareVersions() {
	d := r.doubt
	if d.sharingSince.IsZero() {
		return
	}
	shared := r.samples().after(d.sharingSince.Add(reportLag))
	verdict := Compare(regression, shared, d.settled.Add(warmUp), r.heard())
	lastFailure := shared.lastTime(hasFailures)
	latest := shared.latest(enoughToAcquit).sum()
	old, next := CountOf(latest.Old), CountOf(latest.New)
	const likely = 0.2
	switch {
	case verdict.Finding == Worse && lastFailure.After(d.settled.Add(patience)):
		r.rec.Fault = r.faultOfRegression(verdict)
	case old.Failed >= Fewest && next.Requests >= Fewest && chanceOf(old, next) > likely,
		r.now.After(d.settled.Add(warmUp + maxWait)):
		r.sharedErrors = next
		r.endDoubt()
	case next.Requests >= enoughToAcquit && next.rate() < old.rate()+regression.Margin/2,
		r.now.After(latestOf(lastFailure, d.sharingSince).Add(patience)):
		r.endDoubt()
	}
}

// recall returns how requests are divided during a doubt; nil if there is no old task that could help.
func (r *review) recall() *route.Split {
	d := r.doubt
	if r.old.Tasks == 0 || r.wasDown() {
		d.sharingSince = time.Time{}
		return nil
	}
	// A deploy that this one has superseded may have left tasks of a third version.
	notOld := VersionOf(r.tx, r.svc.Id, func(t *store.Task) bool { return !slices.Contains(r.old.Revisions, t.Revision) })
	split := &route.Split{Revisions: notOld.Revisions, Recall: true}
	if r.answersNoneWell() {
		d.sharingSince = time.Time{}
		return split
	}
	if d.sharingSince.IsZero() {
		d.sharingSince = r.now
	}
	// Each task gets about as many requests as any other.
	split.Percent = min(max(100*notOld.Tasks/(notOld.Tasks+r.old.Tasks), 1), 99)
	return split
}

// answersNoneWell reports whether clients are to be kept from the new version. If test requests cannot show that it has recovered,
// clients have to try it now and then.
func (r *review) answersNoneWell() bool {
	for _, name := range r.failingRoutes() {
		if r.routes[name].next.answer.Status != http.StatusNotFound || r.mayBeDownForClients() {
			return true
		}
	}
	lastTried := r.samples().lastTime(func(c route.Counters) bool { return c.Requests > 0 })
	lastFailed := r.samples().lastTime(servesNone)
	return r.mayBeDownForClients() && lastFailed.Equal(lastTried) && r.now.Sub(lastTried) < retryClients
}
