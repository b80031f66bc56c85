package proxy

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// client is who sent a request, and how.
type client struct {
	addr  string
	https bool
}

// clientOf returns the peer of the connection; or, if that is a trusted proxy, the last address in X-Forwarded-For that is none.
func clientOf(r *http.Request, proxies []netip.Prefix) client {
	trusted := func(a netip.Addr) bool {
		return slices.ContainsFunc(proxies, func(p netip.Prefix) bool { return p.Contains(a) })
	}
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the server wrote it
	addr, https := peer.Addr().WithZone(""), r.TLS != nil
	if !trusted(addr) {
		return client{addr.String(), https}
	}
	if proto := r.Header.Get("X-Forwarded-Proto"); proto != "" {
		https = proto == "https"
	}
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header["X-Forwarded-For"], ","), ",")) {
		a, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil || !trusted(addr) {
			break
		}
		addr = a.Unmap().WithZone("")
	}
	return client{addr.String(), https}
}

// describe replaces what the client says of itself in the header for the task.
func (c client) describe(h http.Header, host string) {
	for key := range h {
		// CGI and its heirs read an underscore as a hyphen.
		if name := http.CanonicalHeaderKey(strings.ReplaceAll(key, "_", "-")); strings.HasPrefix(name, "X-Forwarded-") || name == "X-Real-Ip" {
			delete(h, key)
		}
	}
	values := []string{c.addr, host, "http"}
	if c.https {
		values[2] = "https"
	}
	h["X-Forwarded-For"], h["X-Real-Ip"], h["X-Forwarded-Host"], h["X-Forwarded-Proto"] = values[:1:1], values[:1:1], values[1:2:2], values[2:]
}
