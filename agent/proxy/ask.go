package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"skein/manager/api/route"
)

const askTimeout = 5 * time.Second

// fallback returns the name whose routes get what the host's own leave. A host that any route has is never left to route.AnyHost.
func (t *table) fallback(host string) string {
	if wildcard := route.Wildcard(host); len(t.hosts[host])+len(t.hosts[wildcard]) > 0 {
		return wildcard
	}
	return route.AnyHost
}

// asked returns the route whose app decides about a certificate for a host; nil if there is none.
func (t *table) asked(host string) *target {
	if to := t.find(host, "/"); to != nil && to.Asks() && route.IsDomain(host) {
		return to
	}
	return nil
}

// AskApp asks the service of route.AnyHost whether it wants a domain. It returns nil for yes, route.ErrDomainRefused for no, and another
// error if the app has said neither. It works also on a node that does not listen.
func (p *Proxy) AskApp(ctx context.Context, domain string) error {
	to := p.table.Load().asked(domain)
	if to == nil {
		return errors.New("this node has no route * that gets the domain")
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+domain, nil)
	if err != nil {
		return err
	}
	r.URL = &url.URL{Path: to.Ask, RawQuery: "domain=" + domain}
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), "127.0.0.1:0"
	r.TLS = &tls.ConnectionState{} // or apps would redirect it
	r.Header.Set("User-Agent", "skein")
	x := &exchange{response: response{ResponseWriter: discard{}}, proxy: p, in: r, host: domain, to: to, client: clientOf(r, to)}
	x.forward()
	switch status := x.response.status; {
	case x.err != nil && ctx.Err() != nil:
		return fmt.Errorf("%s gave no answer within %s", to.Ask, askTimeout)
	case x.err != nil:
		return x.refusal(x.err)
	case status/100 == 2:
		return nil
	case status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests:
		return route.ErrDomainRefused
	default:
		return fmt.Errorf("%s answered with status %d: want 200 or 404", to.Ask, status)
	}
}

// discard is an http.ResponseWriter that keeps nothing.
type discard struct{}

func (discard) Header() http.Header         { return http.Header{} }
func (discard) WriteHeader(int)             {}
func (discard) Write(p []byte) (int, error) { return len(p), nil }
