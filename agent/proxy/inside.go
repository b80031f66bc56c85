package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"skein/manager/api/route"
)

// This file takes test requests from the daemon's own code. They come by no port, and a value in their context names the route under
// test. Nothing that a visitor sends becomes such a value.

// insideClient is the address that such a request seems to come from: the dummy address of RFC 7600. Allowlists, trusted proxies and
// apps often give privileges to the loopback address.
const insideClient = "192.0.0.8:0"

type testedRouteKey struct{}

// testedRoute returns the route that a request from inside the daemon tests.
func testedRoute(r *http.Request) (tested route.Route, isFromInside bool) {
	tested, isFromInside = r.Context().Value(testedRouteKey{}).(route.Route)
	return tested, isFromInside
}

// TestTransport returns the way for test requests to a route. They pass the passwords and allowlists before the route's own path, and no
// others. It works also on a node that does not listen. The caller must not let users choose the requests, or read the responses.
func (p *Proxy) TestTransport(tested route.Route) http.RoundTripper {
	return insideTransport{proxy: p, tested: tested}
}

type insideTransport struct {
	proxy  *Proxy
	tested route.Route
}

// RoundTrip runs a server for the one request, so that a response which breaks off or hangs looks as it does to a visitor.
func (t insideTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	to := t.proxy.table.Load().find(t.tested.Host, t.tested.Path)
	if to == nil || !to.Same(t.tested) {
		return nil, route.ErrNotInTable
	}

	isHTTPS := r.URL.Scheme == "https"
	if isHTTPS && !t.proxy.expectsHTTPS(to) {
		return nil, route.ErrNoHTTPS
	}

	var protocols http.Protocols
	isGRPC := strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	protocols.SetHTTP1(!isGRPC)
	protocols.SetUnencryptedHTTP2(isGRPC)

	server := &http.Server{Handler: t.handler(isHTTPS), Protocols: &protocols, ReadHeaderTimeout: headerTimeout, ErrorLog: silent}
	dial := func(context.Context, string, string) (net.Conn, error) {
		clientEnd, serverEnd := net.Pipe()
		_ = server.Serve(&singleListener{conn: serverEnd}) // It returns at once, and serves the connection until the client closes it.
		return clientEnd, nil
	}
	transport := &http.Transport{DialContext: dial, Protocols: &protocols, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaderBytes}

	plain := r.Clone(r.Context())
	plain.URL.Scheme = "http"
	response, err := transport.RoundTrip(plain)
	if err != nil {
		return nil, err
	}

	response.Request = r
	return response, nil
}

func (t insideTransport) handler(isHTTPS bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), testedRouteKey{}, t.tested))
		r.RemoteAddr = insideClient
		if isHTTPS {
			r.TLS = &tls.ConnectionState{}
		}
		t.proxy.ServeHTTP(w, r)
	}
}

// expectsHTTPS reports whether visitors reach a route by HTTPS, or will once it has its certificate.
func (p *Proxy) expectsHTTPS(to *target) bool {
	_, notAnAddress := netip.ParseAddr(to.Host)
	awaitsCertificate := to.HTTPS == route.HTTPSAuto && to.service.OrdersCertificates && notAnAddress != nil
	hasProxyInFront := len(to.TrustedProxies)+len(to.service.ClusterProxies) > 0
	return to.HTTPS == route.HTTPSAlways || awaitsCertificate || hasProxyInFront || p.certs.find(to.Host) != nil
}

// gatesLeftFor returns the gates that a request has to pass. A test request from inside is spared those of the route that it tests. The
// app chooses where it is redirected, so another route, or a path that a task might read as another route's, keeps its gates.
func (t *table) gatesLeftFor(r *http.Request, to *target, host string) gates {
	g := t.gatesBefore(to, host, r.URL.Path)
	tested, isFromInside := testedRoute(r)
	if !isFromInside || !to.Same(tested) {
		return g
	}

	own := t.gatesBefore(to, host, to.Path)
	g.Password = slices.DeleteFunc(g.Password, func(gate *target) bool { return slices.Contains(own.Password, gate) })
	g.Allow = slices.DeleteFunc(g.Allow, func(gate *target) bool { return slices.Contains(own.Allow, gate) })
	return g
}

// singleListener yields one connection.
type singleListener struct{ conn net.Conn }

func (l *singleListener) Accept() (net.Conn, error) {
	conn := l.conn
	l.conn = nil
	if conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (*singleListener) Close() error   { return nil }
func (*singleListener) Addr() net.Addr { return &net.TCPAddr{} }
