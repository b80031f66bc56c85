package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file runs the checks of one routed service. docs/reference/deploy.md states their rules for users.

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

// watch is what this leader has seen of the answers of one routed service. The next leader gathers its own evidence.
type watch struct {
	opened, looked bool
	exempt         bool // its errors were traced to a service that has compare-answers: "off"

	clients      Series
	allClients   Series    // counts the responses of every version as new
	liveSince    time.Time // when clients began to meet what is now judged
	allLive      bool      // that was all new tasks of the change
	readySince   time.Time // since when those serve
	clearedAt    time.Time // the end of the last doubt
	sharedErrors Count     // of the new version, when the old one did no better
	hadErrors    bool      // clients met more than usual
	oldHasServed bool      // most of its clients, at some time beside the new version

	earlierFailures []route.Failure // those that proxies had named before the first look

	routes          map[string]*routeTests
	round           *round
	asked           time.Time
	unansweredSince time.Time
	newRoutes       *newRouteTests

	// The checks keep their own state.
	doubt    *doubt // nil: neither an outage nor a regression is suspected
	backends backendCheck
	callers  callerCheck
	lasting  lastingCheck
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

// runChecks returns the findings about the service, and about the changed services behind it.
func (r *review) runChecks() []finding {
	if !r.looked {
		r.takeOver()
	}
	r.readCounts()

	findings := []finding{r.backends.run(r), r.callers.run(r)}
	if firstFault(findings) != nil {
		return findings
	}
	return append(findings, r.checkOwnResponses())
}

// takeOver begins with what an earlier leader, or a superseded change, has left in the record.
func (r *review) takeOver() {
	r.looked = true
	r.earlierFailures = r.traffic.Failures

	if slices.Contains(r.rec.Doubted, r.svc.Name) {
		r.doubt = &doubt{since: r.now}
	}

	isUnchanged := func(name string) bool { return r.change.Services[name] == Unchanged }
	if s := r.rec.Suspicions[r.svc.Name]; s != nil && !slices.ContainsFunc(s.Backends, isUnchanged) {
		r.callers = callerCheck{suspicion: s, changed: r.now}
	}
}

func (r *review) readCounts() {
	if r.change.Services[r.svc.Name] != Unchanged && r.site.source.Comparing != nil {
		r.site.source.Comparing(r.svc.Id, r.before.Old)
	}

	wasCollapsed := r.keepsCollapsedTasks()
	for _, series := range []*Series{&r.clients, &r.allClients} {
		series.overload.wasCollapsed = wasCollapsed
		series.SetLimit(r.svc.Spec.Labels, r.before.Overloaded)
	}

	everyVersion := Version{Revisions: slices.Collect(maps.Keys(r.traffic.Revisions))}
	r.clients.Read(r.traffic, r.old, r.next, r.now)
	r.allClients.Read(r.traffic, Version{}, everyVersion, r.now)
	r.lasting.trackSpell(r)
}

// checkOwnResponses returns the first objection to the routed service's own new version.
func (r *review) checkOwnResponses() finding {
	if r.next.Tasks == 0 {
		return r.checkWithoutNewTask()
	}

	if ready := r.change.stage().ready; r.liveSince.IsZero() || ready && !r.allLive {
		r.liveSince = r.now
		r.allLive = ready
		r.readySince = r.now
	}

	r.oldHasServed = r.oldHasServed || r.oldServesMost()
	r.hadErrors = r.hadErrors || r.failsMoreThanUsual()
	if r.doubt == nil && r.looksWorse() {
		r.doubt = &doubt{since: r.now}
	}
	awaitsTests := r.askRoutes()

	if found := r.checkSlowness(); found.kind != noObjection {
		return found
	}
	if found := r.checkDoubt(); found.kind != noObjection {
		return found
	}
	if found := r.lasting.run(r); found.kind != noObjection {
		return found
	}
	if found := r.checkFullLoad(); found.kind != noObjection {
		return found
	}

	// Tests that fail are repeated without end, so a failure that only warns must not be awaited.
	warnings := r.warnings()
	if awaitsTests && len(warnings) == 0 || r.awaitsOldBackends() || r.awaitsCounts() {
		return r.waits(unheard, "", nil)
	}
	return finding{notes: r.notes(), warnings: warnings}
}

func (r *review) checkWithoutNewTask() finding {
	phase := r.change.Services[r.svc.Name]
	if phase == Unchanged || phase == Done || len(r.before.Old) == 0 {
		return finding{}
	}
	return r.waits(noNewTask, "", r.inheritedRecall())
}

// waits returns a finding for which the routed service keeps its old tasks.
func (r *review) waits(kind findingKind, text string, recall *route.Split) finding {
	held := hold{recall: recall}
	if r.old.Tasks > 0 {
		held.update = updatestate.HoldCapacity
	}
	return finding{kind: kind, text: text, holds: map[*store.Service]hold{r.svc: held}}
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
// in some errors, and in test requests that all failed. So does a moment of overload, after which the old version goes on serving.
func (r *review) wasDown() bool {
	if r.before.Down {
		return true
	}
	testable, _ := r.site.source.targets(r.tx, r.svc.Id)
	return r.before.hasManyErrors() && len(testable) > 0 && len(r.routes) == 0 && !r.oldHasServed
}

// keepsCollapsedTasks reports whether the service had collapsed under its load, and still runs the same tasks, as when a deploy only adds
// max-concurrency. Such a service loses clients and passes no test request, without being Down by its errors.
func (r *review) keepsCollapsedTasks() bool {
	servedBefore := func(revision uint64) bool { return slices.Contains(r.before.Old, revision) }
	hadCollapsed := r.before.hasManyErrors() && !r.before.Down && len(r.routes) == 0
	return hadCollapsed && slices.ContainsFunc(r.next.Revisions, servedBefore)
}

// heard returns when all nodes were last known to be alive.
func (r *review) heard() time.Time { return r.now.Add(-r.traffic.Silence) }
