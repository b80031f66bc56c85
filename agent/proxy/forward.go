package proxy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"skein/agent/proxy/lasting"
	"skein/agent/proxy/queue"
	"skein/agent/proxy/spool"
	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

const (
	maxHeld    = 1024                   // requests that wait for one service on one node
	startPoll  = 100 * time.Millisecond // nothing announces that a task has opened its port
	flushAfter = 5 * time.Millisecond   // a part of an answer of known length waits so long for more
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
	errClientGone = &refusal{route.ClientGone, "the client closed the connection"} // nginx's status, for the access log
)

// silent takes what net/http says of broken peers: anybody could fill the log with it.
var silent = log.New(io.Discard, "", 0)

// exchange is one request on its way.
type exchange struct {
	response response
	reverse  httputil.ReverseProxy
	proxy    *Proxy
	in       *http.Request
	host     string
	client   client
	to       *target
	grpc     bool
	body     *requestBody   // nil: there is none
	buffered *spool.Body    // nil: the body is streamed
	backend  *backend       // tried last
	movesTo  *backend       // for the next requests of a sticky client that backend has failed; nil: it stays
	attempt  *attempt       // nil: none is open, as for an asset from another version
	answer   *http.Response // of backend
	err      error          // why there is none
	cancel   func()         // ends the request to the task

	wantsStream bool              // the request asks for a WebSocket or an event stream
	lasting     *lasting.Response // nil: no drain ends the response
	isEndless   bool              // the response is a WebSocket, an event stream or of gRPC
	wasCut      bool              // a drain has ended the response early
	unfinished  *gatheringConn    // the client's, if only its close ends the response

	grpcStream  *grpcStream   // nil: the response is none
	missedAsset bool          // the client's task lacked it, and another version was asked; such a request sets no cookie
	atTask      time.Duration // of the attempts that have ended
	brokeOff    bool          // the task has sent only a part of the response's body

	page              pageLoad
	metLearnedLimit   bool     // its service had one when it arrived
	limitedInFlightOf *traffic // where it counts in limitedInFlight; nil: nowhere

	// Under a limit, written or learned.
	lane      route.Lane
	queuedAt  time.Time     // when it began to wait
	queuedFor time.Duration // in all
	hasWaited bool          // it found no free place at first
}

func (x *exchange) forward() {
	traffic := x.to.service.traffic
	traffic.inFlight.Add(1)
	defer traffic.inFlight.Add(-1)

	// After a switch to HTTP/2, further requests on the connection would pass no route. Nor can a connection switch in the middle of a body.
	if strings.Contains(strings.ToLower(x.in.Header.Get("Upgrade")), "h2") || x.in.ContentLength != 0 {
		x.in.Header.Del("Upgrade")
	}
	kind := x.in.Header.Get("Content-Type")
	x.grpc = x.in.ProtoMajor == 2 && strings.HasPrefix(kind, "application/grpc") && !strings.HasPrefix(kind, "application/grpc-web")

	x.metLearnedLimit = x.meetLearnedLimit()
	isLimited := x.to.MaxConcurrency > 0 || x.metLearnedLimit
	x.lane = route.LaneOther // also if the route gets its limit while the request is held
	if isLimited {
		x.lane = laneOf(x.in, x.client.hostName())
		traffic.limitedInFlight.Add(1)
		x.limitedInFlightOf = traffic
	}

	wake(x.proxy.activity)
	defer x.finish() // also when a broken response aborts the handler
	if !x.isTest() {
		traffic.countArrival(isLimited, x.lane)
	}

	x.response.in = x.in
	x.reverse = httputil.ReverseProxy{Rewrite: x.rewrite, Transport: x, ErrorHandler: x.fail, FlushInterval: flushAfter, BufferPool: &buffers, ErrorLog: silent}
	x.reverse.ServeHTTP(&x.response, x.in)
	x.endBody() // not reached if the body breaks off, since that aborts the handler

	if x.grpcStream != nil {
		x.grpcStream.addTrailer(x.response.Header())
	}
}

func (x *exchange) rewrite(r *httputil.ProxyRequest) {
	x.client.describe(r.Out.Header)
	delete(r.Out.Header, route.TestRevisionHeader) // the task may pass the request on to another route
	prefix := x.to.stripped()
	if prefix != "" {
		r.Out.Header.Set("X-Forwarded-Prefix", prefix)
	}
	// Package url leaves only an opaque path as it is. Both transports take scheme and host off again.
	u := r.Out.URL
	u.Scheme, u.Opaque, u.RawQuery = "http", "//"+r.In.Host+rawPath(r.In.URL, prefix), r.In.URL.RawQuery
	if r.Out.Header["Upgrade"] != nil {
		moveWebSocketFields(r.Out.Header, r.Out.Header)
	}
	ctx, cancel := context.WithCancel(r.Out.Context())
	r.Out, x.cancel = r.Out.WithContext(ctx), cancel
	if r.Out.Body != nil {
		x.takeBody(r)
	}
}

// notInPath encodes what would end the path for a task, which would then read another one than the route did.
var notInPath = strings.NewReplacer(" ", "%20", "#", "%23")

// rawPath returns the path as the client has spelled it, without a prefix that it has when it is decoded.
func rawPath(u *url.URL, prefix string) string {
	raw := u.RawPath
	if raw == "" {
		raw = u.EscapedPath()
	}
	for range min(len(prefix)+1, len(u.Path)) { // and the slash behind it
		if raw[0] == '%' {
			raw = raw[2:]
		}
		raw = raw[1:]
	}
	return "/" + notInPath.Replace(raw)
}

func (x *exchange) takeBody(r *httputil.ProxyRequest) {
	control, service := http.NewResponseController(x.response.ResponseWriter), x.to.service
	_ = control.EnableFullDuplex() // else the server throws a part of the body away when the answer begins
	x.body = &requestBody{from: r.In.Body, limit: x.to.MaxBody, control: control, http2: r.In.ProtoMajor == 2, closed: make(chan struct{})}
	if !x.grpc { // its streams pause as they like
		x.body.pause = x.to.Timeout
	}
	if r.In.Trailer == nil && r.In.TransferEncoding != nil {
		r.In.Trailer = http.Header{} // the server adds the fields that were not announced
	}
	x.body.atEnd = func() { // some servers add a trailer to the header
		maps.DeleteFunc(r.In.Trailer, func(name string, _ []string) bool { return service.believes(route.FoldHeader(name)) })
	}
	body := x.body // bufferUpload drops an empty one
	r.Out = r.Out.WithContext(httptrace.WithClientTrace(r.Out.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { body.touch() }}))
	r.Out.Body, x.response.upload = x.body, x.body
}

// RoundTrip sends the request to one task after another while that is safe, and waits for a task if there is none.
func (x *exchange) RoundTrip(out *http.Request) (*http.Response, error) {
	if err := x.bufferUpload(out); err != nil {
		return nil, err
	}

	x.wantsStream = asksForStream(out) && !x.isTest()

	var tried []*backend
	var err error
	wait := hold{x: x}
	defer wait.end()
	for failures, detours := 0, 0; ; {
		t := x.proxy.table.Load()
		to := t.find(x.host, x.in.URL.Path)
		if to == nil || to.Path != x.to.Path {
			return nil, errNoTask
		}
		x.to = to
		session := x.session()
		var b *backend
		if revisions := x.askedRevisions(); revisions == nil {
			b = to.pick(session, tried, x.proxy.trialOf(to.service))
		} else {
			b = to.pickRevision(revisions, tried, x.proxy.trialOf(to.service))
			if b == nil {
				return nil, cmp.Or(err, error(errNoSuchTask))
			}
		}
		if b == nil {
			startsOrLeaves := slices.ContainsFunc(tried, func(b *backend) bool { return b.starting(to.Hold) || b.retired.Load() })
			if len(tried) > 0 && !isSilent(err) && !startsOrLeaves && !x.awaitCrashNotice(err) {
				return nil, err
			}
			if wait.since.IsZero() && x.serveAssetBeforeHold(out) {
				return x.deliver(), nil
			}
			if !wait.until(t.replaced, len(tried) > 0) {
				x.count(0, wait.since, http.StatusServiceUnavailable)
				return nil, cmp.Or(err, error(errNoTask))
			}
			tried = nil
			continue
		}
		wait.end()

		if x.wantsStream && b.cookie != session.task {
			b = to.fewestStreams(b, choice{tried: tried, trial: x.proxy.trialOf(to.service)}, anyTask)
		}

		var place *queue.Place
		if x.placesAt(to, b) > 0 {
			ticket := x.newTicket(b, session, tried)
			var refused error
			place, refused = x.awaitPlace(ticket, wait.since)
			if refused != nil {
				return nil, refused
			}
			if place == nil {
				continue
			}
			b = ticket.chosen
		}
		if err = x.try(out, b, place, !wait.since.IsZero()); err == nil {
			if !x.missedAsset {
				x.keepSession(session)
			}
			return x.deliver(), nil
		}
		out = out.Clone(out.Context())                                            // the transport may still be reading the old one
		if errors.Is(err, errSlow) && detours < maxDetours && x.repeatable(err) { // without another task it comes back to this one, and waits
			detours++
			continue
		}
		if !b.starting(to.Hold) && (to.Hold == 0 || !isSilent(err)) {
			failures++
		}
		if failures > to.Retries || !x.repeatable(err) {
			return nil, err
		}
		tried = append(tried, b)
	}
}

// deliver prepares the task's response for the client.
func (x *exchange) deliver() *http.Response {
	x.departFromLimit(false)

	var conn *directConn // nil with HTTP/2, and after an upgrade
	if body, ok := x.answer.Body.(*directBody); ok {
		conn = body.conn
	}

	hasArrivedWhole := false
	if conn != nil && x.answer.ContentLength <= int64(conn.r.Buffered()) {
		x.reverse.FlushInterval = 0 // all of it is here, and a timer is costly; one of unknown length is flushed in any case
		hasArrivedWhole = x.answer.ContentLength >= 0
	}

	x.isEndless = x.grpc || x.isStream()
	if x.attempt != nil {
		x.attempt.followBody(x.answer)
	}

	x.fitAnswer()
	if x.to.Compress {
		compress(x.in, x.answer)
	}

	if !hasArrivedWhole {
		x.beginBody()
	}

	x.lasting = x.followForDrain(conn, hasArrivedWhole)
	return x.answer
}

func (x *exchange) transport(out *http.Request, b *backend) http.RoundTripper {
	if out.Header["Upgrade"] == nil && (x.grpc || x.to.H2C) {
		return b.transportHTTP2()
	}
	return b.http1
}

// isTest reports whether the request comes from "skein why" or from a deploy.
func (x *exchange) isTest() bool {
	if x.in.UserAgent() != checkup.ProbeAgent {
		return false
	}

	_, isFromInside := testedRoute(x.in)
	return isFromInside || !x.grpc
}

// count leaves out the requests of "skein why": asking must not change the answer, nor end a canary.
func (x *exchange) count(revision uint64, began time.Time, status int) {
	if !x.isTest() {
		frontPage := x.in.URL.Path == x.to.Path || strings.TrimSuffix(x.in.URL.Path, "/") == x.to.Path
		x.to.service.traffic.count(revision, time.Since(began), status, x.in.URL.Path, frontPage)
	}
}

// fitAnswer keeps what httputil or the server would change.
func (x *exchange) fitAnswer() {
	a := x.answer
	if a.Header["Content-Type"] == nil {
		x.response.Header()["Content-Type"] = nil // or the server would guess one
	}
	if len(a.Trailer) > 0 && x.in.ProtoMajor == 1 && x.in.ProtoMinor > 0 && x.in.Method != http.MethodHead {
		a.Header.Del("Content-Length") // only chunks can have a trailer
	}
	switch a.StatusCode {
	case http.StatusSwitchingProtocols:
		moveWebSocketFields(x.response.Header(), a.Header)
	case http.StatusNoContent:
		// Clients of HTTP/2 take a length for a broken response. The server drops that of a 1xx by itself.
		a.Header.Del("Content-Length")
	case http.StatusUpgradeRequired:
		x.response.upgrade = a.Header["Upgrade"]
	}
	if x.body != nil {
		accepts := a.StatusCode < http.StatusMultipleChoices && !x.grpc // there the status ends the call
		a.Body = &answerBody{ReadCloser: a.Body, upload: x.body, accepts: accepts}
	}
}

// repeatable reports whether the task saw nothing of the request, or the request changes nothing.
func (x *exchange) repeatable(err error) bool {
	switch x.refusal(err) {
	case errClosed:
		return x.body == nil || x.body.untouched()
	case errNoAnswer:
		return harmless(x.in)
	}
	return false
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
		if x.movesTo != nil {
			x.setCookie(w.Header(), "", x.movesTo.cookie)
		}
		r := x.refusal(err)
		if r == errNoSuchTask {
			w.Header().Set(route.NoSuchTaskHeader, "1")
		}
		if r == errOverloaded || r == errNotBuffered {
			w.Header().Set("Retry-After", retryAfter)
			w.Header().Set("Cache-Control", "no-store")
		}
		http.Error(w, r.text, r.status)
	}
}

// leaveLimitedInFlight does nothing if the request does not count there.
func (x *exchange) leaveLimitedInFlight() {
	if x.limitedInFlightOf != nil {
		x.limitedInFlightOf.limitedInFlight.Add(-1)
		x.limitedInFlightOf = nil
	}
}

func (x *exchange) finish() {
	defer x.leaveLimitedInFlight()
	x.departFromLimit(x.err != nil && x.in.Context().Err() != nil)

	if x.attempt != nil && x.attempt.isOpen && x.backend.retired.Load() {
		x.to.service.lastDrainingPage.setNow()
	}
	x.wasCut = x.hasEndedByDrain()
	x.endAttempt()
	if x.body != nil {
		x.body.detach()
	}
	if x.buffered != nil {
		x.buffered.Close()
	}
	x.lasting.Forget()
	if x.backend != nil {
		x.backend.release()
	}
}
