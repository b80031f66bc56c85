package outbound

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"skein/manager/store"
)

// lookupTimeout leaves time for the request where questions about outside names get no answer.
const lookupTimeout = 3 * time.Second

// Options of ProxyClient.
type Options struct {
	// KnownHost is a name that no deployer controls. The proxy may resolve it unchecked.
	KnownHost string
	// ReadInternal keeps the bodies of answers from internal addresses.
	ReadInternal bool
}

// ProxyClient is Client by way of the daemon's proxy, where that does not get around Check.
func ProxyClient(s *store.Store, o Options) *http.Client {
	return &http.Client{Timeout: timeout, Transport: proxied{o, s, http.ProxyFromEnvironment, net.DefaultResolver.LookupNetIP}}
}

type proxied struct {
	Options
	store  *store.Store
	proxy  func(*http.Request) (*url.URL, error)
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// RoundTrip implements http.RoundTripper.
func (p proxied) RoundTrip(r *http.Request) (*http.Response, error) {
	proxy, err := p.proxyFor(r)
	if err != nil {
		return nil, err
	}
	if proxy != nil {
		t := transport(&net.Dialer{Timeout: timeout}) // the proxy is the administrator's choice, at whatever address
		t.Proxy = http.ProxyURL(proxy)
		return t.RoundTrip(r)
	}
	var peer netip.AddrPort
	trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { peer, _ = netip.ParseAddrPort(c.Conn.RemoteAddr().String()) }}
	resp, err := transport(Dialer(p.store)).RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err == nil && !p.ReadInternal && p.internal(peer.Addr()) {
		resp.Body.Close()
		resp.Body = http.NoBody
	}
	return resp, err
}

// proxyFor returns nil for a request that goes directly, where Dialer checks it.
func (p proxied) proxyFor(r *http.Request) (*url.URL, error) {
	proxy, err := p.proxy(r)
	if proxy == nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
	defer cancel()
	addrs, err := p.lookup(ctx, "ip", r.URL.Hostname())
	switch {
	case slices.ContainsFunc(addrs, p.internal):
		return nil, nil
	case r.URL.Hostname() == p.KnownHost:
		return proxy, nil
	case r.URL.Scheme != "https":
		// The name's owner may give the proxy another address than ours. With TLS that is harmless: no internal server has the name's certificate.
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%w: the proxy gets only names that are known to be public: let the managers resolve it, as by /etc/hosts", err)
	}
	return proxy, nil
}

func (p proxied) internal(a netip.Addr) (is bool) {
	p.store.View(func(tx store.ReadTx) { is = internal(tx, plain(a)) })
	return is
}
