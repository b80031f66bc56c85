package proxy

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api/route"
)

// client is who sent a request, and how.
type client struct {
	addr       netip.Addr
	https      bool
	host, port string // that it asked for; the port only if a proxy named it
	user       string // whose password it knew
	to         *target
	vouched    http.Header // of the request, if that came through a proxy that the route itself names
}

// clientOf returns the peer of the connection; or, if that is a trusted proxy, the last address in X-Forwarded-For that is none.
func clientOf(r *http.Request, to *target) client {
	c := client{addr: peerOf(r), https: r.TLS != nil, host: r.Host, to: to}
	var hops []string
	proxies := 0
	for contains(to.TrustedProxies, c.addr) || contains(to.service.ClusterProxies, c.addr) {
		if proxies++; proxies == 1 {
			hops = listIn(r.Header, "X-Forwarded-For")
		}
		if contains(to.TrustedProxies, c.addr) {
			c.vouched = r.Header
		}
		if proxies > len(hops) {
			break
		}
		before, ok := parseHop(hops[len(hops)-proxies])
		if !ok {
			break
		}
		c.addr = before
	}
	if proxies > 0 {
		c.believe(r.Header, proxies)
	}
	return c
}

// believe takes what so many trusted proxies in a row say of the request.
func (c *client) believe(h http.Header, proxies int) {
	// The first is the client's. One who lies about it harms only its own connection, and any other may lead to redirects without end.
	if schemes := listIn(h, "X-Forwarded-Proto"); len(schemes) > 0 {
		c.https = strings.EqualFold(schemes[0], "https") || strings.EqualFold(schemes[0], "wss")
	}
	// Each proxy may add to these lists. What stands before the entries of the trusted ones is the client's claim.
	outermost := func(name string) string {
		if list := listIn(h, name); len(list) > 0 {
			return list[max(len(list)-proxies, 0)]
		}
		return ""
	}
	if port, err := strconv.ParseUint(outermost("X-Forwarded-Port"), 10, 16); err == nil && port > 0 {
		c.port = strconv.FormatUint(port, 10)
	}
	// Load balancers keep Host and pass this on from anybody, and apps put it into the links that they mail.
	if host := outermost("X-Forwarded-Host"); c.vouched != nil && plainHost(host) {
		c.host = cmp.Or(host, c.host)
	}
}

// listIn returns the entries in all lines of a header.
func listIn(h http.Header, name string) (list []string) {
	for _, line := range h[name] {
		for entry := range strings.SplitSeq(line, ",") {
			if entry = strings.TrimSpace(entry); entry != "" {
				list = append(list, entry)
			}
		}
	}
	return list
}

// parseHop reads an address with or without brackets and a port.
func parseHop(hop string) (netip.Addr, bool) {
	if withPort, err := netip.ParseAddrPort(hop); err == nil {
		return plain(withPort.Addr()), true
	}
	addr, err := netip.ParseAddr(strings.Trim(hop, "[]"))
	return plain(addr), err == nil
}

func plain(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

func contains(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

func (c client) scheme() string {
	if c.https {
		return "https"
	}
	return "http"
}

func (c client) hostName() string {
	name, _, _ := strings.Cut(c.host, ":")
	return canonical(name)
}

// describe replaces what the client says of itself in the header for the task.
func (c client) describe(h http.Header) {
	for key := range h {
		if c.to.service.believes(route.FoldHeader(key)) {
			delete(h, key)
		}
	}
	values := []string{c.addr.String(), c.host, c.scheme()}
	h["X-Forwarded-For"], h["X-Real-Ip"], h["X-Forwarded-Host"], h["X-Forwarded-Proto"] = values[:1:1], values[:1:1], values[1:2:2], values[2:]
	if c.port != "" {
		h.Set("X-Forwarded-Port", c.port)
	}
	if c.user != "" {
		h.Del("Authorization")
		h.Set("X-Forwarded-User", c.user)
	}
	for _, name := range c.to.IdentityHeaders { // in this spelling only: a login proxy passes on the others as the client sent them
		if values := c.vouched[name]; values != nil {
			h[name] = slices.Clone(values)
		}
	}
}

// believes reports whether tasks might take a header for the word of a proxy. What one route names counts for all of the service.
func (s *service) believes(folded string) bool {
	switch folded {
	case "X-Real-Ip", "Remote-User", "Remote-Groups", "Remote-Name", "Remote-Email":
		return true
	}
	if strings.HasPrefix(folded, "X-Forwarded-") {
		return true
	}
	for i := range s.Routes {
		for _, name := range s.Routes[i].IdentityHeaders {
			if len(name) == len(folded) && route.FoldHeader(name) == folded {
				return true
			}
		}
	}
	return false
}
