package proxy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	maxHeld    = 1024                   // requests that wait for one service on one node
	startPoll  = 100 * time.Millisecond // nothing announces that a task has opened its port
	startGrace = 5 * time.Second        // for so long a new task's closed port is no error of its revision
)

// refusal is an answer of the proxy's own. Its text is for strangers, and names nothing in the cluster.
type refusal struct {
	status int
	text   string
}

// Error returns the text.
func (r *refusal) Error() string { return r.text }

var (
	errBodySize   = &refusal{http.StatusRequestEntityTooLarge, "the body of the request is too large"}
	errBodyStalls = &refusal{http.StatusRequestTimeout, "the body of the request did not arrive in time"}
	errBodyBroken = &refusal{http.StatusBadRequest, "the body of the request is incomplete"}
	errBusy       = &refusal{http.StatusServiceUnavailable, "too many requests are open"}
	errNoTask     = &refusal{http.StatusServiceUnavailable, "the service has no ready task"}
	errClosed     = &refusal{http.StatusBadGateway, "the service takes no connection on the port of its route"}
	errNoAnswer   = &refusal{http.StatusBadGateway, "the service gave no valid answer"}
	errLate       = &refusal{http.StatusGatewayTimeout, "the service did not answer in time"}
	errClientGone = &refusal{499, "the client closed the connection"} // nginx's status, for the access log
)

// silent takes what net/http says of broken peers: anybody could fill the log with it.
var silent = log.New(io.Discard, "", 0)

// exchange is one request on its way.
type exchange struct {
	response response
	proxy    *Proxy
	in       *http.Request
	host     string
	client   client
	to       *target
	grpc     bool
	body     *requestBody   // nil: there is none
	backend  *backend       // tried last
	answer   *http.Response // of backend
	err      error          // why there is none
}

func (x *exchange) forward() {
	traffic := x.to.service.traffic
	traffic.inFlight.Add(1)
	defer traffic.inFlight.Add(-1)
	defer x.finish() // also when a broken response aborts the handler
	kind := x.in.Header.Get("Content-Type")
	x.grpc = x.in.ProtoMajor == 2 && strings.HasPrefix(kind, "application/grpc") && !strings.HasPrefix(kind, "application/grpc-web")
	if strings.Contains(strings.ToLower(x.in.Header.Get("Upgrade")), "h2") { // further requests on the connection would pass no route
		x.in.Header.Del("Upgrade")
	}
	reverse := httputil.ReverseProxy{Rewrite: x.rewrite, Transport: x, ErrorHandler: x.fail, BufferPool: &buffers, ErrorLog: silent}
	reverse.ServeHTTP(&x.response, x.in)
}

func (x *exchange) rewrite(r *httputil.ProxyRequest) {
	u := r.Out.URL
	u.Scheme, u.RawQuery = "http", r.In.URL.RawQuery // as it came, also if Go cannot parse it
	x.client.describe(r.Out.Header, r.In.Host)
	if prefix := x.to.Path; x.to.StripPath && prefix != "/" {
		u.Path = cmp.Or(strings.TrimPrefix(u.Path, prefix), "/")
		if u.RawPath = strings.TrimPrefix(u.RawPath, prefix); !strings.HasPrefix(u.RawPath, "/") {
			u.RawPath = ""
		}
		r.Out.Header.Set("X-Forwarded-Prefix", prefix)
	}
	if r.Out.Body != nil {
		x.body = &requestBody{from: r.In.Body, limit: x.to.MaxBody, control: http.NewResponseController(x.response.ResponseWriter), http2: r.In.ProtoMajor == 2}
		if !x.grpc { // its streams pause as they like
			x.body.pause = x.to.Timeout
		}
		if x.body.http2 {
			r.Out = r.Out.WithContext(httptrace.WithClientTrace(r.Out.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { x.body.touch() }}))
		}
		r.Out.Body, r.Out.Trailer = x.body, r.In.Trailer
	}
}

// RoundTrip sends the request to one task after another while that is safe, and waits for a task if there is none.
func (x *exchange) RoundTrip(out *http.Request) (*http.Response, error) {
	var tried []*backend
	var err error
	wait := hold{x: x}
	defer wait.end()
	for failures := 0; ; {
		t := x.proxy.table.Load()
		to := t.find(x.host, x.in.URL.Path)
		if to == nil || to.Path != x.to.Path {
			return nil, errNoTask
		}
		x.to = to
		b := to.pick(x.cookie(), tried)
		if b == nil {
			if len(tried) > 0 && !slices.ContainsFunc(tried, func(b *backend) bool { return b.starting(to.Hold) || b.retired.Load() }) {
				return nil, err
			}
			if !wait.until(t.replaced, len(tried) > 0) {
				to.service.traffic.count(0, time.Since(wait.since), true)
				return nil, cmp.Or(err, error(errNoTask))
			}
			tried = nil
			continue
		}
		wait.end()
		if err = x.attempt(out, b, !wait.since.IsZero()); err == nil {
			return x.answer, nil
		}
		if !b.starting(to.Hold) {
			failures++
		}
		if failures > to.Retries || !x.repeatable(err) {
			return nil, err
		}
		tried, out = append(tried, b), out.Clone(out.Context()) // the transport may still be reading the old one
	}
}

// attempt sends the request to one task, and counts the outcome for its revision.
func (x *exchange) attempt(out *http.Request, b *backend, held bool) (err error) {
	var transport http.RoundTripper = b.http1
	switch {
	case out.Header["Upgrade"] != nil:
	case x.grpc || x.to.H2C:
		transport = b.http2
	case out.Method == http.MethodGet && out.Body == nil:
		transport = b.direct
	}
	x.backend, out.URL.Host = b, b.host
	began, traffic := time.Now(), x.to.service.traffic
	if x.answer, err = transport.RoundTrip(out); err != nil {
		if !errors.Is(err, errConnect) || !held && !b.starting(startGrace) {
			misplaced := x.grpc && !x.to.H2C && !traffic.grpc.Load() // anybody can send gRPC to a web server
			traffic.count(b.revision, time.Since(began), x.refusal(err).status >= 500 && !misplaced)
		}
		return err
	}
	traffic.count(b.revision, time.Since(began), x.answer.StatusCode >= 500)
	if x.grpc {
		traffic.grpc.Store(true)
	}
	if x.to.Sticky && x.cookie() != b.cookie {
		c := http.Cookie{Name: x.cookieName(), Value: b.cookie, Path: "/", HttpOnly: true, Secure: x.client.https, SameSite: http.SameSiteLaxMode}
		x.answer.Header.Add("Set-Cookie", c.String())
	}
	if x.answer.Header["Content-Type"] == nil {
		x.response.Header()["Content-Type"] = nil // or the server would guess one
	}
	return nil
}

// repeatable reports whether the task saw nothing of the request, or the request changes nothing.
func (x *exchange) repeatable(err error) bool {
	switch x.refusal(err) {
	case errClosed:
		return x.body == nil || x.body.untouched()
	case errNoAnswer:
		return x.body == nil && (x.in.Method == http.MethodGet || x.in.Method == http.MethodHead || x.in.Method == http.MethodOptions)
	}
	return false
}

func (x *exchange) cookieName() string { return "skein-" + x.to.service.record.ServiceId }

func (x *exchange) cookie() string {
	if x.to.Sticky {
		if c, err := x.in.Cookie(x.cookieName()); err == nil {
			return c.Value
		}
	}
	return ""
}

// refusal returns the answer to an error. What the client did wrong comes first: it must not count against the task.
func (x *exchange) refusal(err error) *refusal {
	if x.body != nil && x.body.fault() != nil {
		return x.body.fault()
	}
	own, ok := errors.AsType[*refusal](err)
	switch {
	case x.in.Context().Err() != nil:
		return errClientGone
	case ok:
		return own
	case errors.Is(err, errConnect):
		return errClosed
	case errors.Is(err, context.DeadlineExceeded), os.IsTimeout(err) && !errors.Is(err, syscall.ETIMEDOUT):
		return errLate
	}
	return errNoAnswer
}

func (x *exchange) fail(w http.ResponseWriter, _ *http.Request, err error) {
	x.err = err
	if x.response.status != http.StatusSwitchingProtocols {
		r := x.refusal(err)
		http.Error(w, r.text, r.status)
	}
}

func (x *exchange) finish() {
	if x.body != nil {
		x.body.detach()
	}
	if x.backend != nil {
		x.backend.release()
	}
	if a := x.answer; x.grpc && a != nil && a.StatusCode == http.StatusOK {
		switch cmp.Or(a.Trailer.Get("Grpc-Status"), a.Header.Get("Grpc-Status")) {
		case "2", "13", "14", "15": // unknown, internal, unavailable, data loss
			x.to.service.traffic.countLateError(x.backend.revision)
		}
	}
}

// hold is a request's wait for a task.
type hold struct {
	x       *exchange
	since   time.Time
	counted *traffic // where it counts as held; nil: it does not wait
}

// until waits for the next table, or only a moment if a task is about to open its port. It reports whether to try again.
func (h *hold) until(replaced <-chan struct{}, starting bool) bool {
	first := h.since.IsZero()
	if first {
		h.since = time.Now()
	}
	if h.counted == nil {
		h.counted = h.x.to.service.traffic
		if held := h.counted.held.Add(1); first && held > maxHeld {
			return false
		} else if first && held == 1 {
			h.x.proxy.reportSoon()
		}
	}
	var poll <-chan time.Time
	if starting {
		poll = time.After(startPoll)
	}
	select {
	case <-replaced:
	case <-poll:
	case <-time.After(h.x.to.Hold - time.Since(h.since)):
		return false
	case <-h.x.in.Context().Done():
		return false
	}
	return true
}

func (h *hold) end() {
	if h.counted != nil {
		h.counted.held.Add(-1)
		h.counted = nil
	}
}
