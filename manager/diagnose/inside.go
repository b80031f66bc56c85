package diagnose

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

// This file sends test requests through the proxy of this daemon, which lets them pass their route's password and allowlist.

// Inside returns the way to the daemon's own proxy for the test requests of one route.
type Inside func(route.Route) http.RoundTripper

// Ways are how test requests reach the proxies.
type Ways struct {
	Dial   Dial
	Inside Inside // nil: routes with a password or an allowlist get no test request
}

// Test asks for a route's own path, and waits for the response up to a limit. If revisions are given, only their tasks may answer.
func (inside Inside) Test(ctx context.Context, r route.Route, revisions []uint64, limit time.Duration) TestAnswer {
	began := time.Now()
	transport := inside(r)
	o := follow(ctx, transport, limit, r, url.URL{Scheme: "http", Host: r.Host, Path: r.Path}, revisions)
	if errors.Is(o.err, route.ErrNotInTable) {
		return TestAnswer{}
	}

	if o.status == http.StatusBadGateway && answersGRPC(ctx, transport, r, o) {
		o.status = http.StatusOK
	}
	return o.answer(r, began)
}

// probeGuarded tests a route that has a password or an allowlist. Whoever asks may have no right to see its pages, so a finding has
// nothing of the response but its status: no redirect's target, and no path of a script.
func (s *service) probeGuarded(r route.Route) []Finding {
	answer := s.inside.Test(s.ctx, r, nil, probeWait)
	f := problem("probe", Fix{}, "a test request for %s got %d %s", r, answer.Status, http.StatusText(answer.Status))

	switch seen := s.health().Traffic; {
	case answer.LacksHTTPS():
		f = problem("redirect", Fix{}, "%s redirects to HTTPS, which the nodes do not serve for it", r)
	case answer.Loops:
		f = problem("redirect", Fix{}.WithNote("Behind a route an app sees plain HTTP: have it trust X-Forwarded-Proto."), "%s is a redirect loop", r)
	case !answer.Reached:
		return nil
	case answer.Status == 0:
		f.Cause = "a test request for " + r.String() + " got no response in time"
	case answer.Status < http.StatusBadRequest, answer.Status == http.StatusUnauthorized:
		return nil
	case answer.Status < http.StatusInternalServerError && s.refusesOnlyTests(answer.Status):
		return nil
	case answer.Status < http.StatusInternalServerError:
		f.Fix = s.refusalHint(r, answer.Status)
		f.Severity = checkup.Advice // Many apps serve nothing at the route's own path.
	case seen.Requests > 2*seen.Errors:
		f.Severity = checkup.Advice
	}
	return []Finding{f}
}

// LacksHTTPS reports whether the app has redirected the request to HTTPS, which nobody serves for its host.
func (a TestAnswer) LacksHTTPS() bool { return a.Loops && a.Status == 0 }
