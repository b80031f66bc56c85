package answers

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/routes"
	"skein/manager/store"
	"skein/runtime/instant"
)

// This file tests the routes that have never worked. There is no old version to compare with, so one response is all that counts.

const (
	// maxNewRoutes of a service are tested.
	maxNewRoutes = 10
	// firstResponsePatience is how long a service may fail on all its routes.
	firstResponsePatience = 30 * time.Second
	// firstPageTimeout is longer than that of other test requests: an app may compile its first page.
	firstPageTimeout = 20 * time.Second
	// otherRoutesWait bounds what a slow page adds to the deploy of a service that is known to run.
	otherRoutesWait = 3 * time.Second
)

// NewRoutes are the routes of a service that have not worked before.
type NewRoutes struct {
	Service *store.Service
	Routes  []route.Route
	// NeedsProof says that the service fails if none of them works. Otherwise they can only cause warnings.
	NeedsProof bool
}

// FirstResponses is what the new routes of one service have shown so far.
type FirstResponses struct {
	// Waits is set while a further response could change the result. Detail tells the user why, and is empty until a request has failed.
	Waits  bool
	Detail string

	// Failure is set if the service has given nothing but server errors, or no response.
	Failure *project.Cause
	// Down is the same failure for "skein status".
	Down     Down
	Warnings []string
}

// newRouteTests is what this leader has heard from the new routes of one service. The next leader begins anew.
type newRouteTests struct {
	since    time.Time
	provenAt time.Time // when the service was first known to need no further proof
	routes   map[string]*newRouteTest
}

type newRouteTest struct {
	round *round // nil: no request is under way
	asked time.Time

	answer      *diagnose.TestAnswer // the latest; nil if the proxy has yet to pass a request on
	answerAsked time.Time            // when its request was sent
}

// ProvesRunning reports whether the app has given any response but a server error.
func ProvesRunning(a diagnose.TestAnswer) bool {
	return a.Loops || a.Status > 0 && a.Status < http.StatusInternalServerError
}

func (t *newRouteTest) provesRunning() bool { return t.answer != nil && ProvesRunning(*t.answer) }

// LookAtNewRoutes takes in the responses of a service's new routes, and asks for further test requests. It waits for none beyond a
// deadline, unless that is zero.
func (s *Site) LookAtNewRoutes(tx store.ReadTx, of NewRoutes, deadline, now time.Time) FirstResponses {
	serving := VersionOf(tx, of.Service.Id, anyTask)
	testable, isComplete := testableAmong(tx, of)
	if s.source.Inside == nil || serving.Tasks == 0 || len(testable) == 0 {
		return FirstResponses{}
	}

	tests := s.takeFirstResponses(of.Service.Id, testable, now)

	// A route that gets no test request may be the one that works.
	needsProof := of.NeedsProof && isComplete && !s.hasServedVisitors(of.Service.Id, serving) && !tests.some((*newRouteTest).provesRunning)
	end := instant.Latest(tests.since.Add(tests.patience(of.Service)), serving.LastStart.Add(startPeriod(of.Service)))
	if !needsProof {
		tests.provenAt = cmp.Or(tests.provenAt, now)
		end = tests.provenAt.Add(otherRoutesWait)
	}
	isOver := !now.Before(end) || !deadline.IsZero() && !now.Before(deadline)

	var awaited []route.Route
	for _, r := range testable {
		// An error from the time in which the app was starting is not worth a warning.
		t := tests.routes[r.String()]
		isSettled := t.provesRunning() || t.answer != nil && !t.answerAsked.Before(tests.provenAt)
		if needsProof || !isSettled {
			awaited = append(awaited, r)
		}
	}

	failed := tests.describeFailures(testable)
	switch {
	case len(awaited) > 0 && !isOver:
		s.askNewRoutes(tests, awaited, serving, now)
		return FirstResponses{Waits: true, Detail: describeFirstWait(failed)}
	case needsProof && len(failed) > 0:
		return FirstResponses{
			Failure: failureOfNewRoutes(tx, of.Service, serving, failed),
			Down:    Down{Service: of.Service.Name, Symptom: health.Requests, Text: strings.Join(failed, ", "), Tested: true},
		}
	case needsProof:
		const text = "warning: %s has not responded to a test request yet. See: skein why %[1]s"
		return FirstResponses{Warnings: []string{fmt.Sprintf(text, of.Service.Name)}}
	}
	return FirstResponses{Warnings: tests.warnings(of.Service.Name, testable)}
}

// testableAmong returns the new routes that get test requests, and whether no other one leads to the service's tasks.
func testableAmong(tx store.ReadTx, of NewRoutes) (testable []route.Route, isComplete bool) {
	isComplete = true
	for _, r := range routes.OfService(tx, of.Service.Id) {
		switch {
		case !slices.ContainsFunc(of.Routes, r.Same), r.IsAnsweredByProxy():
		case r.Testable() && len(testable) < maxNewRoutes:
			testable = append(testable, r.Route)
		default:
			isComplete = false
		}
	}
	return testable, isComplete
}

func (s *Site) takeFirstResponses(serviceID string, testable []route.Route, now time.Time) *newRouteTests {
	w := s.watch(serviceID)
	if w.newRoutes == nil {
		w.newRoutes = &newRouteTests{since: now, routes: map[string]*newRouteTest{}}
	}

	for _, r := range testable {
		t := w.newRoutes.routes[r.String()]
		if t == nil {
			t = &newRouteTest{}
			w.newRoutes.routes[r.String()] = t
		}
		if t.round == nil {
			continue
		}

		answered, over := t.round.take()
		if len(answered) > 0 {
			t.answer = &answered[0].answer
			t.answerAsked = t.asked
		}
		if over {
			t.round = nil
		}
	}
	return w.newRoutes
}

// askNewRoutes gives each route a round of its own, so that one which hangs does not hide one which works.
func (s *Site) askNewRoutes(tests *newRouteTests, awaited []route.Route, serving Version, now time.Time) {
	for _, r := range awaited {
		t := tests.routes[r.String()]
		pause := testPause
		if t.answer == nil {
			pause = Poll // The proxy's table may be a moment behind.
		}

		if t.round == nil && now.Sub(t.asked) >= pause {
			t.round = s.queue([]test{{route: route.Status{Route: r}, side: newRoute, revisions: serving.Revisions}}, nil)
			t.asked = now
		}
	}
}

func (s *Site) hasServedVisitors(serviceID string, serving Version) bool {
	counts := s.traffic[serviceID].Revisions
	return slices.ContainsFunc(serving.Revisions, func(revision uint64) bool { return Good(counts[revision]) > 0 })
}

func (tests *newRouteTests) some(is func(*newRouteTest) bool) bool {
	for _, t := range tests.routes {
		if is(t) {
			return true
		}
	}
	return false
}

// patience is longer for an app that may still be starting, and has no health check to say so. Updates get the same time.
func (tests *newRouteTests) patience(svc *store.Service) time.Duration {
	looksStarting := func(t *newRouteTest) bool {
		return t.answer != nil && t.answer.Status >= http.StatusBadGateway && t.answer.Status <= http.StatusGatewayTimeout
	}
	if !hasHealthCheck(svc) && tests.some(looksStarting) {
		return startPatience
	}
	return firstResponsePatience
}

// startPeriod is how long the owner says that a task may take to start. It needs no test in the health check.
func startPeriod(svc *store.Service) time.Duration {
	c := svc.Spec.TaskTemplate.ContainerSpec
	if c == nil || c.Healthcheck == nil {
		return 0
	}
	return c.Healthcheck.StartPeriod
}

func (tests *newRouteTests) describeFailures(testable []route.Route) (failed []string) {
	for _, r := range testable {
		if t := tests.routes[r.String()]; t.answer != nil && !t.provesRunning() {
			failed = append(failed, describeTest(r.String(), *t.answer))
		}
	}
	return failed
}

func describeFirstWait(failed []string) string {
	if len(failed) == 0 {
		return ""
	}
	return "waiting for a working route: " + failed[0]
}

func failureOfNewRoutes(tx store.ReadTx, svc *store.Service, serving Version, failed []string) *project.Cause {
	const text = `%s runs, but none of its routes works: %s. See "skein why %[1]s" and "skein logs %[1]s". ` +
		`If it only starts slowly, give it a longer healthcheck.start_period`
	return &project.Cause{
		Service: svc.Name,
		Task:    serving.oldest.ID,
		Node:    tx.Node(serving.oldest.NodeID).GetHostname(),
		Message: fmt.Sprintf(text, svc.Name, strings.Join(failed, ", ")),
	}
}

// warnings finds no fault with what working apps do too, such as a 404 at the root of an API, a login, or a slow first page.
func (tests *newRouteTests) warnings(service string, testable []route.Route) (warnings []string) {
	for _, r := range testable {
		var problem string
		switch a := tests.routes[r.String()].answer; {
		case a == nil:
		case a.LacksHTTPS():
			problem = "redirects to HTTPS, which the nodes do not serve for it"
		case a.Loops:
			problem = "is a redirect loop"
		case a.Status >= http.StatusInternalServerError:
			problem = "returns " + describeStatus(a.Status)
		case a.Status == http.StatusBadRequest, a.Status == http.StatusMisdirectedRequest:
			problem = "returns " + describeStatus(a.Status) + ": check the app's allowed hosts"
		}

		if problem != "" {
			warnings = append(warnings, fmt.Sprintf("warning: %s %s. See: skein why %s", r, problem, service))
		}
	}
	return warnings
}
