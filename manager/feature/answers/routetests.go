package answers

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/rollout"
	"skein/manager/diagnose"
	"skein/manager/store"
)

// This file says when a route gets a test request, and what the answers show.

const (
	// testPause lies between the test requests to a route that keeps failing.
	testPause = time.Second
	// maxUnreached is how long test requests are tried that no node takes.
	maxUnreached = 20 * time.Second
)

// routeTests is what test requests have shown of a route that was up before the change.
type routeTests struct {
	old, next streak
	stage     stage // of the last answer of the new version
}

// streak is the last answer of one version.
type streak struct {
	answer   diagnose.TestAnswer
	at       time.Time // zero: it has given none
	failures int       // in a row
	hasQueue bool      // the route has max-concurrency
}

func (s *streak) add(a diagnose.TestAnswer, statusBefore int, now time.Time) {
	s.answer = a
	s.at = now
	s.failures++
	if !failsTest(a, statusBefore) {
		s.failures = 0
	}
}

func (s streak) passes() bool { return !s.at.IsZero() && s.failures == 0 }

// keepsFailing leaves out a single error, which any site has now and then. A request without an answer has taken seconds.
func (s streak) keepsFailing() bool {
	return s.failures > 1 || s.failures == 1 && SymptomOfTest(s.answer) == health.Hangs
}

// failsTest reports whether an answer shows a route to be down that gave a status before. Many apps never serve the route's own path.
func failsTest(a diagnose.TestAnswer, statusBefore int) bool {
	switch symptom := SymptomOfTest(a); {
	case symptom != health.Refuses:
		return symptom != ""
	case a.Status == http.StatusNotFound:
		return statusBefore < http.StatusBadRequest
	}
	return a.Status != statusBefore
}

// testBefore asks each route of a service once how it answers before the change.
func (s *Site) testBefore(tx store.ReadTx, svc *store.Service, before Before) {
	w := s.watch(svc.Id)
	if w.opened {
		return
	}
	w.opened = true
	testable, nodes := s.source.targets(tx, svc.Id)
	if len(testable) == 0 || !rollout.ComparesAnswers(svc.Spec.Labels) {
		return
	}
	var tests []test
	for _, r := range testable {
		tests = append(tests, test{route: r, side: beforeChange, revisions: before.Old})
	}
	w.round = s.queue(tests, nodes)
	w.round.onlyWitness = !before.Down && !before.hasSteadyTraffic()
	w.round.decidesDown = !before.Down && before.hasManyErrors()
}

// takeAnswers collects what the round of a service has been answered so far.
func (s *Site) takeAnswers(w *watch, rec *Record, now time.Time) {
	var answered []test
	if w.round != nil {
		var over bool
		answered, over = w.round.take()
		if over {
			w.round = nil
		}
	}
	for _, t := range answered {
		name := t.route.String()
		tested := w.routes[name]
		switch symptom := SymptomOfTest(t.answer); {
		case t.side == beforeChange && (symptom == "" || symptom == health.Refuses):
			s.found[name] = t.answer.Status
		case t.side == beforeChange, tested == nil: // it was down, or has been removed since
		case t.side == oldVersion:
			tested.old.add(t.answer, rec.Routes[name], now)
		default:
			tested.next.add(t.answer, rec.Routes[name], now)
			tested.next.hasQueue = t.route.MaxConcurrency > 0
			tested.stage = t.stage
			w.unansweredSince = time.Time{}
		}
	}
	// The caller may not have committed the record of an earlier look.
	if rec.Routes == nil {
		rec.Routes = map[string]int{}
	}
	maps.Copy(rec.Routes, s.found)
}

// askRoutes queues the test requests that are due, and reports whether an answer of the new version is awaited.
func (r *review) askRoutes() (awaited bool) {
	testable, nodes := r.site.source.targets(r.tx, r.svc.Id)
	stage := r.change.stage()
	if r.awaitsOldBackends() {
		stage.done = 0
	}
	// A front server has nothing new to show until the services behind it are ready.
	hasNews := stage.ready || r.change.Services[r.svc.Name] != Unchanged
	current := map[string]*routeTests{}
	var due []test
	pause := time.Duration(0)
	for _, to := range testable {
		name := to.String()
		if r.rec.Routes[name] == 0 {
			continue
		}
		tested := r.routes[name]
		if tested == nil {
			tested = &routeTests{}
		}
		current[name] = tested
		failed := r.counts(tested.next) && tested.next.failures > 0
		outdated := tested.next.at.IsZero() || tested.stage != stage
		askedSinceDoubt := r.doubt == nil || !tested.next.at.Before(r.doubt.since)
		// Clients that are served well save the last test, and with it the time that a slow page would add to the change.
		needless := stage.done > 0 && tested.stage.ready && r.servesClients() && len(r.overlappingBackends()) == 0
		if failed || !askedSinceDoubt || outdated && hasNews && !needless {
			due = append(due, test{route: to, side: newVersion, revisions: r.next.Revisions, stage: stage})
		}
		switch {
		case failed && tested.next.keepsFailing():
			pause = testPause
			if r.old.Tasks > 0 {
				due = append(due, test{route: to, side: oldVersion, revisions: r.old.Revisions})
			}
		case failed || !r.unansweredSince.IsZero():
			pause = max(pause, Poll)
		}
	}
	r.routes = current
	if len(due) == 0 {
		r.unansweredSince = time.Time{}
		return r.round != nil
	}
	if r.round == nil && r.now.Sub(r.asked) >= pause {
		r.round = r.site.queue(due, nodes)
		r.asked = r.now
		if r.unansweredSince.IsZero() {
			r.unansweredSince = r.now
		}
	}
	return r.unansweredSince.IsZero() || r.now.Sub(r.unansweredSince) < maxUnreached
}

// counts reports whether an answer of the new version says something about its route. A 404 does not while its clients are served:
// the release has only removed that page. Nor does any failure then of a page that may always have failed.
func (r *review) counts(s streak) bool {
	hasExcuse := s.answer.Status == http.StatusNotFound || r.before.NodesDown || r.mayHaveQueued(s)
	return !hasExcuse || !r.servesMost(1)
}

// mayHaveQueued reports whether overload explains a failed test request. It waits with the clients while another one, such as that of
// a slow route, has the task's extra place.
func (r *review) mayHaveQueued(s streak) bool {
	queue := &r.clients.overload
	timedOut := SymptomOfTest(s.answer) == health.Hangs
	looksUnplaced := s.hasQueue && (timedOut || s.answer.Status == http.StatusServiceUnavailable)

	// A learned limit holds no test request, but keeps a queue inside the app. That is no excuse if the change has caused it.
	waitedInApp := queue.mayLearn && queue.wasOverloaded && timedOut

	// This needs no old version, which is gone once a canary is promoted.
	failsWithoutWaiting := sumCompletions(queue.next.latest).meanTime() >= diagnose.TestTimeout
	isNormal := !queue.isSlower && !failsWithoutWaiting
	return (looksUnplaced || waitedInApp) && queue.isOverloaded(&queue.next) && isNormal
}

// failingRoutes returns the sorted names of the routes on which the new version keeps failing test requests.
func (r *review) failingRoutes() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.routes)), func(name string) bool {
		last := r.routes[name].next
		return !last.keepsFailing() || !r.counts(last)
	})
}

// passesSomeTest reports whether the new version has answered its last test request on any route well.
func (r *review) passesSomeTest() bool {
	for _, tested := range r.routes {
		if tested.next.passes() {
			return true
		}
	}
	return false
}
