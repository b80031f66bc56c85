package registry

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// IsOutside reports whether a registry, "HOST" or "HOST:PORT", is on another machine and not that of a node of this cluster. A node's registry
// may well answer with the very copy that is about to be removed here.
func (s *Server) IsOutside(registry string) bool {
	return isOutside(registry) && s.Transport(&http.Request{URL: &url.URL{Scheme: "https", Host: registry}}) == nil
}

// isOutside reports whether a registry is on another machine.
func isOutside(registry string) bool {
	host := registry
	if h, _, err := net.SplitHostPort(registry); err == nil {
		host = h
	}
	if host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return false
	}
	addr, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil {
		return true
	}
	own, err := net.InterfaceAddrs()
	if err != nil || addr.IsLoopback() || addr.IsUnspecified() {
		return false
	}
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == addr.Unmap() {
			return false
		}
	}
	return true
}
