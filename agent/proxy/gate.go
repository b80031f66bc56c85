package proxy

import (
	"fmt"
	"net/http"
	"net/netip"

	"skein/agent/proxy/password"
	"skein/manager/api/route"
	"skein/manager/api/site"
)

// gates are the routes whose passwords, lists of addresses and maintenance stand before a request.
type gates = route.Guards[*target]

// gatesBefore looks at all routes of the host, not only at the one that gets the request.
func (t *table) gatesBefore(to *target, host, path string) gates {
	if to.isPage() { // an app with a wildcard above it must not lock the team out
		return gates{}
	}

	wildcard := route.Wildcard(host)
	var ofAnyHost []*target
	if to.Host != host && to.Host != wildcard {
		ofAnyHost = t.hosts[to.Host]
	}

	g := route.GuardsOf(path, t.hosts[host], t.hosts[wildcard], ofAnyHost)
	if g.Maintenance != to && !to.service.InheritsMaintenance {
		g.Maintenance = nil
	}
	return g
}

// allowed reports whether the client is on all lists. Each gate believes its own proxies, not those of the route that gets the request.
func (x *exchange) allowed(g gates) bool {
	for _, gate := range g.Allow {
		if !contains(gate.Allow, clientOf(x.in, gate).addr) {
			return false
		}
	}
	return true
}

// mustAwaitHTTPS reports whether a password would cross the internet in plain text only because the host's certificate is not there yet.
// With the certificate, the request would have been redirected.
func (x *exchange) mustAwaitHTTPS() bool {
	if x.client.https || !site.Public(x.client.addr) {
		return false
	}

	// Test requests come from a node's address, which may be public. They have no password, and no browser that would ask for one.
	if x.isTest() && x.in.Header.Get("Authorization") == "" {
		return false
	}

	if _, err := netip.ParseAddr(x.host); err == nil { // No certificate is ordered for an address.
		return false
	}
	return x.to.HTTPS == route.HTTPSAuto && x.to.service.OrdersCertificates && x.proxy.ports.https.Load()
}

// logIn reports whether the client knows the password. If not, it answers.
func (x *exchange) logIn(g gates) bool {
	if len(g.Password) == 0 {
		return true
	}
	w := &x.response
	user, secret, sent := x.in.BasicAuth()
	for _, gate := range g.Password {
		result := password.Wrong
		if sent {
			attempt := password.Attempt{Client: clientOf(x.in, gate).addr, Route: gate.String(), User: user, Password: secret}
			result = x.proxy.passwords.Check(x.in.Context(), attempt, gate.Users)
		}
		switch result {
		case password.Wrong:
			w.Header()["WWW-Authenticate"] = []string{fmt.Sprintf(`Basic realm="%s", charset="UTF-8"`, gate.Route)}
			http.Error(w, "this page needs a user and a password", http.StatusUnauthorized)
			return false
		case password.Later:
			w.Header().Set("Retry-After", fmt.Sprint(password.TryEvery.Seconds()))
			http.Error(w, "too many wrong passwords: try again in a moment", http.StatusTooManyRequests)
			return false
		}
	}
	x.client.user = user
	return true
}
