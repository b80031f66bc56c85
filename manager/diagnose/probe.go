package diagnose

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/net/html"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/runtime/shellquote"
)

const (
	probeWait    = 5 * time.Second
	maxProbed    = route.MaxTested
	maxRedirects = 8
	maxPageBytes = 1 << 20
)

// Dial opens the connections of requests to routes. It is only given addresses of the cluster's nodes, with port 80 or 443.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// outcome is how a request through a node has ended.
type outcome struct {
	node      swarm.Node
	status    int      // 0: no answer
	location  *url.URL // of a redirect that was not followed
	redirects int
	last      *url.URL   // that was asked for
	assets    []*url.URL // scripts and styles of the same host that the page needs
	err       error

	noSuchTask bool      // the node has none of the revisions that were asked for
	brokeOff   bool      // the page lacks its end
	beganAt    time.Time // when the top of the page had arrived; zero without a response
}

// via connects to a node, whichever host is asked for.
func (c *cluster) via(n swarm.Node) *http.Transport {
	return &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxLogs,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // certificates have a check of their own, and nothing secret is sent
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, probeWait/2)
			defer cancel()
			_, port, _ := net.SplitHostPort(address)
			return c.dial(ctx, network, net.JoinHostPort(n.Status.Addr, port))
		}}
}

// speaksGRPC reports whether a server that gave a GET no valid answer takes gRPC. Any answer will do, also that it lacks the method.
func (c *cluster) speaksGRPC(r route.Route, get outcome) bool {
	transport := c.via(get.node)
	defer transport.CloseIdleConnections()
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	return answersGRPC(c.ctx, transport, r, get)
}

func answersGRPC(ctx context.Context, transport http.RoundTripper, r route.Route, get outcome) bool {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	const kind, emptyMessage = "application/grpc", "\x00\x00\x00\x00\x00"
	call := http.Request{Method: http.MethodPost, Body: io.NopCloser(strings.NewReader(emptyMessage)),
		URL:    &url.URL{Scheme: cmp.Or(orZero(get.last).Scheme, "http"), Host: r.Host, Path: path.Join(r.Path, "grpc.health.v1.Health/Check")},
		Header: http.Header{"User-Agent": {checkup.ProbeAgent}, "Content-Type": {kind}, "Te": {"trailers"}}}
	resp, err := transport.RoundTrip(call.WithContext(ctx))
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK && strings.HasPrefix(resp.Header.Get("Content-Type"), kind)
}

// request asks through a node's ports.
func (c *cluster) request(n swarm.Node, r route.Route, to url.URL, revisions ...uint64) outcome {
	o := follow(c.ctx, c.via(n), probeWait, r, to, revisions)
	o.node = n
	return o
}

// follow sends a GET, and follows redirects within the route, as a browser would.
func follow(ctx context.Context, transport http.RoundTripper, limit time.Duration, r route.Route, to url.URL, revisions []uint64) (o outcome) {
	jar, _ := cookiejar.New(nil) // cannot fail
	client := http.Client{Transport: transport, Jar: jar, Timeout: limit, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if o.redirects = len(via); next.URL.Host != to.Host || !r.Covers(next.URL.Path) || len(via) >= maxRedirects {
			o.location = next.URL
			return http.ErrUseLastResponse
		}
		o.last = next.URL
		return nil
	}}
	header := http.Header{"User-Agent": {checkup.ProbeAgent}}
	for _, revision := range revisions {
		header.Add(route.TestRevisionHeader, fmt.Sprint(revision))
	}
	resp, err := client.Do((&http.Request{URL: &to, Header: header}).WithContext(ctx))
	o.err = err
	if err == nil {
		o.status, o.assets = resp.StatusCode, assetsOf(resp)
		o.noSuchTask = resp.Header.Get(route.NoSuchTaskHeader) != ""
		o.beganAt = time.Now()
		o.brokeOff = breaksOff(resp)
		resp.Body.Close()
	}
	return o
}

// TestAnswer is how a test request has ended.
type TestAnswer struct {
	// Reached is false if the node took no connection, has no task of the revisions, or has no HTTPS to follow a redirect with.
	Reached bool
	Status  int // 0: no answer in time
	// Loops is set if the redirects never lead to a page.
	Loops bool
	// BrokeOff is set if the page lacks its end.
	BrokeOff bool
	Took     time.Duration
}

// SendTestRequest asks for a route through the node with the given address. If revisions are given, only their tasks may answer.
func SendTestRequest(ctx context.Context, dial Dial, address string, r route.Route, revisions []uint64) TestAnswer {
	c := &cluster{ctx: ctx, dial: dial}
	began := time.Now()
	o := c.request(swarm.Node{Status: swarm.NodeStatus{Addr: address}}, r, url.URL{Scheme: "http", Host: r.Host, Path: r.Path}, revisions...)
	return o.answer(r, began)
}

func (o outcome) answer(r route.Route, began time.Time) TestAnswer {
	if failed, ok := errors.AsType[*net.OpError](o.err); ok && failed.Op == "dial" || o.noSuchTask {
		return TestAnswer{}
	}
	return TestAnswer{
		// A proxy answers for a task that breaks the connection, so any error but a timeout is the node's.
		Reached: o.err == nil || os.IsTimeout(o.err),
		Status:  o.status,
		// Without a trusted proxy in front, the app never learns that a client came by HTTPS.
		Loops:    o.redirects >= maxRedirects || o.lacksHTTPS() && len(r.TrustedProxies) == 0,
		BrokeOff: o.brokeOff,
		Took:     cmp.Or(o.beganAt, time.Now()).Sub(began),
	}
}

// lacksHTTPS reports whether the request was redirected to HTTPS, which the node does not serve for the host.
func (o outcome) lacksHTTPS() bool {
	return o.status == 0 && o.last != nil && o.last.Scheme == "https" && !os.IsTimeout(o.err)
}

func isPage(response *http.Response) bool {
	return response.StatusCode == http.StatusOK && strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
}

// breaksOff reads the rest of a page. One that is merely slow or large has not broken off.
func breaksOff(page *http.Response) bool {
	if !isPage(page) {
		return false
	}

	_, err := io.CopyN(io.Discard, page.Body, maxPageBytes)
	return errors.Is(err, io.ErrUnexpectedEOF)
}

func assetsOf(page *http.Response) (list []*url.URL) {
	if !isPage(page) {
		return nil
	}
	base, tokens := page.Request.URL, html.NewTokenizer(io.LimitReader(page.Body, maxLogs))
	for len(list) < maxProbed && tokens.Next() != html.ErrorToken {
		tag, attrs := tokens.Token(), map[string]string{}
		for _, a := range tag.Attr {
			attrs[a.Key] = a.Val
		}
		link := cmp.Or(attrs["src"], attrs["href"])
		switch u, err := base.Parse(link); {
		case err != nil || link == "":
		case tag.Data == "base":
			base = u
		case u.Host == page.Request.URL.Host && u.Scheme == page.Request.URL.Scheme && (tag.Data == "script" || attrs["rel"] == "stylesheet"):
			list = append(list, u)
		}
	}
	return list
}

// checkAssets finds a page that loads, and stays blank. Outside the route it calls nothing: that may be another stack's.
func (s *service) checkAssets(r route.Route, page outcome) []Finding {
	for _, u := range page.assets {
		if r.Covers(u.Path) {
			if o := s.request(page.node, r, *u); o.status >= http.StatusBadRequest {
				return []Finding{problem("asset", Fix{}, "the page of %s needs %.100s, which gets %d %s", r, u.Path, o.status, http.StatusText(o.status))}
			}
		} else if !slices.ContainsFunc(s.routes(), func(o route.Status) bool { return o.Host == r.Host && o.Covers(u.Path) }) {
			return []Finding{problem("asset", Fix{}.WithNote("Tell the app its base path."), "the page of %s needs %.100s, which is outside the route's path", r, u.Path)}
		}
	}
	return nil
}

// nodesToTestThrough returns the nodes whose proxies may get test requests.
func (c *cluster) nodesToTestThrough() []swarm.Node {
	labels := c.labels()
	return where(c.nodes, func(n swarm.Node) bool {
		a, _ := netip.ParseAddr(n.Status.Addr)
		return n.Status.State == swarm.NodeStateReady && !route.Excluded(n.Spec.Labels, labels) && route.TestableThrough(a, len(c.nodes))
	})
}

// probeRoutes sends two requests for each route through each node that serves routes. A route with a password or an allowlist
// gets one, from inside. It wakes no service.
func (s *service) probeRoutes() (found []Finding, sent int) {
	if len(s.running) == 0 || len(route.OfSpec(&s.Spec)) == 0 {
		return nil, 0
	}
	routes := where(s.routes(), func(r route.Status) bool {
		return r.ServiceID == s.ID && r.Testable() && (s.inside != nil || !r.IsGuarded()) && (s.asked == "" || s.asked == r.Name)
	})
	nodes := s.nodesToTestThrough()
	routes, nodes = routes[:min(len(routes), maxProbed)], nodes[:min(len(nodes), atOnce)]
	guarded := len(where(routes, route.Status.IsGuarded))
	return each(routes, func(r route.Status) []Finding {
		if r.IsGuarded() {
			return s.probeGuarded(r.Route)
		}

		to := url.URL{Scheme: "http", Host: r.Host, Path: r.Path}
		outcomes := make([]outcome, 2*len(nodes))
		var all sync.WaitGroup
		for i := range outcomes {
			all.Go(func() { outcomes[i] = s.request(nodes[i/2], r.Route, to) })
		}
		all.Wait()
		return s.judgeProbes(r.Route, outcomes)
	}), guarded + 2*len(nodes)*(len(routes)-guarded)
}

func (s *service) judgeProbes(r route.Route, outcomes []outcome) (found []Finding) {
	var reached []outcome
	for _, o := range outcomes {
		if failed, ok := errors.AsType[*net.OpError](o.err); !ok || failed.Op != "dial" {
			reached = append(reached, o)
		} else if len(found) == 0 {
			fix := Fix{}.WithNote("Open ports 80 and 443 in its firewall. If no client calls it: skein node update --label-add %s=off %s", route.LabelNodes, shellquote.Word(s.ref(o.node)))
			found = append(found, problem("node-closed", fix, "node %s accepts no connections for %s: %v", hostname(o.node), r, failed))
		}
	}
	if len(reached) == 0 {
		return found
	}
	worst := slices.MaxFunc(reached, func(a, b outcome) int { return cmp.Or(a.status, 600) - cmp.Or(b.status, 600) })
	alike := len(where(reached, func(o outcome) bool { return o.status == worst.status }))
	broken := where(reached, func(o outcome) bool { return o.brokeOff })
	f := problem("probe", Fix{}, "%d of %d test requests for %s got %d %s", alike, len(reached), r, worst.status, http.StatusText(worst.status))
	switch seen := s.health().Traffic; {
	case worst.redirects >= maxRedirects && r.Path != "/" && !r.StripPath && strings.Count(worst.location.Path, r.Path) >= maxRedirects:
		f = problem("redirect", s.update("--route {}", r.String()+",strip-path"), "%s is a redirect loop: the app adds the prefix %s each time, so it expects paths without it", r, r.Path)
	case worst.redirects >= maxRedirects:
		fix := Fix{}.WithNote("Behind a route an app sees plain HTTP: have it trust X-Forwarded-Proto.")
		f = problem("redirect", fix, "%s is a redirect loop: it leads to %s again and again", r, bare(worst.location))
	case worst.location != nil && internal(worst.location, r):
		f = problem("redirect", Fix{}.WithNote("Tell the app its public address."), "%s redirects to %s, which clients cannot reach", r, bare(worst.location))
	case worst.lacksHTTPS() && len(r.TrustedProxies) > 0 && s.hasOneRoute() && seen.Succeeded > 0: // Visitors come by HTTPS to the proxy in front.
		return found
	case worst.lacksHTTPS():
		fix := Fix{}.WithNote("If a proxy in front takes HTTPS, the route needs trusted-proxies and the app must trust X-Forwarded-Proto, or clients are sent in a loop.")
		if f = problem("redirect", fix, "%s redirects to HTTPS, which the nodes do not serve for it: %v", r, errors.Unwrap(worst.err)); len(r.TrustedProxies) > 0 {
			f.Severity = checkup.Advice
		}
	case worst.status == 0:
		f.Cause = fmt.Sprintf("%d of %d test requests for %s got no answer: %v", alike, len(reached), r, errors.Unwrap(worst.err))
	case worst.status < 400 && len(broken) > 0:
		f.Cause = fmt.Sprintf("%d of %d test requests for %s got a page that breaks off before its end", len(broken), len(reached), r)
	case worst.status < 400, worst.status == http.StatusUnauthorized:
		return append(found, s.checkAssets(r, worst)...)
	case alike < len(reached) && worst.status != http.StatusTooManyRequests: // the tasks differ
	case worst.status == http.StatusBadGateway && seen.Errors+seen.Statuses[http.StatusBadRequest] == 0 && s.speaksGRPC(r, worst): // a proxy counts a vain call as 400
		return found
	case worst.status < http.StatusInternalServerError && s.refusesOnlyTests(worst.status):
		return found
	case worst.status < http.StatusInternalServerError:
		f.Fix = s.refusalHint(r, worst.status)
		if !s.health().Has(health.Refuses) { // many apps serve nothing at the route's own path
			f.Severity = checkup.Advice
		}
	case seen.Requests > 2*seen.Errors:
		f.Severity = checkup.Advice
	}
	return append(found, f)
}

// bare leaves out the query, which may hold a token.
func bare(u *url.URL) string { return fmt.Sprintf("%s://%s%.100s", u.Scheme, u.Host, u.Path) }

// internal reports whether an address means something only beside the task.
func internal(u *url.URL, r route.Route) bool {
	a, err := netip.ParseAddr(u.Hostname())
	if u.Hostname() == r.Host {
		return u.Port() == fmt.Sprint(r.Port) && r.Port != 80 && r.Port != 443
	}
	return err != nil && !strings.Contains(u.Hostname(), ".") || a.IsLoopback() || a.IsUnspecified()
}

// TestTimeout is how long a test request waits for its response.
const TestTimeout = probeWait
