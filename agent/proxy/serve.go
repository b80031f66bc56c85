package proxy

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"skein/manager/api/route"
)

const (
	challengePath   = "/.well-known/acme-challenge/"
	maintenancePage = "<!doctype html>\n<title>Maintenance</title>\n<h1>Down for maintenance</h1>\n<p>Please try again in a few minutes.</p>\n"
)

// ServeHTTP answers a request from the outside.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.leaving() {
		w.Header().Set("Connection", "close")
	}
	if r.ContentLength != 0 && r.ProtoMajor == 1 { // the server reads what is left of a body before it answers
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(clientIdle))
	}

	switch c := connOf(r); {
	case c == nil:
	case r.ProtoMajor == 2:
		c.gathers.Store(true)
		if r.ContentLength != 0 {
			charged, release := p.chargeBody(c, r)
			defer release()
			r = charged
		}
	default:
		c.isHTTP1.Store(true)
	}

	if r.URL.Path == healthPath {
		p.serveHealth(w, r)
		return
	}
	host, _, _ := strings.Cut(r.Host, ":")
	host = canonical(host)
	if token, ok := strings.CutPrefix(r.URL.Path, challengePath); ok {
		if answer := p.certs.index.Load().answers[challengeKey{host, token}]; answer != "" {
			_, _ = io.WriteString(w, answer)
			return
		}
	}
	t := p.table.Load()
	to := t.find(host, r.URL.Path)
	if to == nil {
		http.Error(w, "no route for this host and path", http.StatusNotFound)
		return
	}
	x := &exchange{response: response{ResponseWriter: w}, proxy: p, in: r, host: host, to: to, client: clientOf(r, to)}
	if len(to.ResponseHeaders) > 0 {
		x.response.editHeader = x.editResponseHeader
	}

	began := time.Now()
	defer to.totals.count(&x.response, began)
	defer x.keepRecent(began)
	if to.Log {
		defer x.log(began)
	}
	x.serve(t.gatesLeftFor(r, to, host))
}

// serve answers what needs no task, and forwards the rest.
func (x *exchange) serve(g gates) {
	p, w, r, to := x.proxy, &x.response, x.in, x.to
	open := p.open.Add(1)
	defer p.open.Add(-1)
	switch {
	case malformed(r):
		http.Error(w, "the request cannot be passed on", http.StatusBadRequest)
	case hasDotSegment(r.URL.Path) || g.Unclear:
		http.Error(w, "the path has . or .. in it", http.StatusBadRequest)
	case !x.allowed(g):
		http.Error(w, "this address is not allowed here", http.StatusForbidden)
	case !x.client.https && (to.HTTPS == route.HTTPSAlways || to.HTTPS == route.HTTPSAuto && p.ports.https.Load() && p.certs.find(x.host) != nil):
		http.Redirect(w, r, "https://"+x.client.hostName()+pathAndQuery(r.URL, ""), http.StatusPermanentRedirect)
	case open > 2*int64(p.ports.maxConns):
		x.fail(w, r, errBusy)
	case to.isPage():
		x.forwardToPage()
	case len(g.Password) > 0 && x.mustAwaitHTTPS():
		w.Header().Set("Cache-Control", "no-store")
		http.Error(w, "this page needs a password, and so HTTPS, but its certificate has not been issued yet: try again later", http.StatusForbidden)
	case !x.logIn(g): // it has answered
	case g.Maintenance != nil:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, cmp.Or(to.MaintenancePage, g.Maintenance.MaintenancePage, maintenancePage))
	case to.Redirect != "":
		x.redirect()
	case to.MaxBody > 0 && r.ContentLength > to.MaxBody:
		x.count(0, time.Now(), errBodySize.status)
		wake(p.activity)
		x.fail(w, r, errBodySize)
	default:
		x.forward()
	}
}

// log writes the access log. It leaves out the query, which often has tokens.
func (x *exchange) log(began time.Time) {
	const maxText = 512
	short := func(s string) string { return s[:min(len(s), maxText)] }
	attrs := []any{
		"service", x.to.service.record.Name, "client", x.client.addr, "method", short(x.in.Method), "host", short(x.host), "path", short(x.in.URL.EscapedPath()),
		"proto", x.in.Proto, "status", x.response.status, "bytes", x.response.bytes, "duration", time.Since(began), "agent", short(x.in.UserAgent()),
	}
	if x.backend != nil {
		attrs = append(attrs, "task", x.backend.task)
	}
	if x.wasCut {
		attrs = append(attrs, "cut", "drain") // It is no error, so a search for "err" must not find it.
	}
	if x.brokeOff {
		attrs = append(attrs, "err", "the task broke off the body of its response")
	}
	if x.err != nil {
		attrs = append(attrs, "err", short(x.err.Error()))
	}
	x.proxy.cfg.Logger.Info("request", attrs...)
}

func canonical(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// malformed reports what the server takes and the way to a task does not.
func malformed(r *http.Request) bool {
	for name := range r.Trailer {
		if !httpguts.ValidHeaderFieldName(name) {
			return true
		}
	}
	return r.Method == http.MethodConnect || !httpguts.ValidHeaderFieldName(r.Method) || !plainHost(r.Host) ||
		r.URL.Opaque != "" || strings.Contains(r.URL.RawQuery, " ")
}

// plainHost reports whether a task will read a Host as the name that chose its route. Many take the last of a list in X-Forwarded-Host.
func plainHost(host string) bool {
	name, port, _ := strings.Cut(host, ":")
	return httpguts.ValidHostHeader(name) && !strings.Contains(name, ",") && strings.Trim(port, "0123456789") == ""
}

// hasDotSegment reports whether a task might resolve the path to one outside its route.
func hasDotSegment(path string) bool {
	for segment := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if name, _, _ := strings.Cut(segment, ";"); name == "." || name == ".." {
			return true
		}
	}
	return false
}
