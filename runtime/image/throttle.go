package image

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"skein/runtime/backoff"
	"skein/runtime/retryafter"
)

const (
	maxHold    = 2 * time.Minute // of one request in all; a limit that lasts longer is an error that says so
	firstPause = time.Second     // where a registry does not say how long: then twice as long each time
	maxUntold  = 4               // such pauses: a limit per hour says nothing either
	maxLimited = 256             // remembered hosts
)

// throttle keeps requests back from hosts that have said how long they take none. All pulls and pushes of the node share it, so that the
// layers of one image do not keep the limit closed for each other.
type throttle struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// limitError is a registry's limit that lasts longer than a request waits. Trying again at once would only prolong it.
type limitError struct {
	said  string
	after time.Duration // 0: the registry does not say
}

func (e *limitError) Error() string {
	if e.after == 0 {
		return e.said
	}
	return fmt.Sprintf("%s: it takes requests again in %s", e.said, e.after.Round(time.Second))
}

// hold keeps requests to host back for d.
func (t *throttle) hold(host string, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.until) >= maxLimited {
		clear(t.until)
	}
	if t.until == nil {
		t.until = map[string]time.Time{}
	}
	if at := time.Now().Add(d); at.After(t.until[host]) {
		t.until[host] = at
	}
}

// wait returns when host takes requests again, each caller a little later by chance: here, and on all nodes that were told the same, they
// would otherwise come at once. It gives up when that is after the deadline.
func (t *throttle) wait(ctx context.Context, host string, deadline time.Time) error {
	for {
		t.mu.Lock()
		until, held := t.until[host]
		if held && !until.After(time.Now()) {
			delete(t.until, host)
			held = false
		}
		t.mu.Unlock()
		if !held {
			return nil
		}
		if until.After(deadline) {
			return &limitError{"too many requests", time.Until(until)}
		}
		d := time.Until(until)
		if backoff.Sleep(ctx, d+rand.N(d/4+firstPause/2)) != nil {
			return context.Cause(ctx)
		}
	}
}

// RoundTrip implements http.RoundTripper. A request that a host refuses because there are too many waits as long as the host says, and is
// sent again.
func (w *web) RoundTrip(r *http.Request) (*http.Response, error) {
	deadline := time.Now().Add(maxHold)
	pauses := backoff.Doubling{First: firstPause, Max: maxHold}
	for untold := 0; ; {
		if err := w.limits.wait(r.Context(), r.URL.Host, deadline); err != nil {
			closeBody(r)
			return nil, err
		}
		resp, err := w.answer(r)
		if err != nil || !isLimit(resp) {
			return resp, err
		}
		after, told := retryafter.Parse(resp.Header)
		said := remoteText(Unexpected(resp))
		if !told {
			if untold++; untold == maxUntold {
				return nil, &limitError{said, 0}
			}
			after = pauses.Next()
		}
		if time.Now().Add(after).After(deadline) {
			return nil, &limitError{said, after}
		}
		w.limits.hold(r.URL.Host, after)
		if r, err = again(r); err != nil {
			return nil, err
		}
	}
}

func isLimit(resp *http.Response) bool {
	return resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get("Retry-After") != ""
}

// again is r with a fresh body.
func again(r *http.Request) (*http.Request, error) {
	r = r.Clone(r.Context())
	if r.Body == nil || r.Body == http.NoBody {
		return r, nil
	}
	if r.GetBody == nil {
		return nil, &limitError{"too many requests", 0}
	}
	var err error
	r.Body, err = r.GetBody()
	return r, err
}

func closeBody(r *http.Request) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
}
