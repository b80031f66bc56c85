package machine

import (
	"net/netip"
	"strings"

	"skein/manager/api/addresspool"
	"skein/manager/api/site"
)

// privateAlternative returns the machine's address on its one private network, or else an invalid address.
func (h *host) privateAlternative(public netip.Addr) netip.Addr {
	deviceOf := func(a netip.Addr) string { return h.facts.get("device." + a.String()) }
	// Behind NAT, the cluster knows a machine's public address only if its node advertises that.
	if !site.Public(public) || deviceOf(public) == "" {
		return netip.Addr{}
	}
	var found []netip.Addr
	for _, address := range h.ownAddresses() {
		// A private address on the public device, such as DigitalOcean's anchor, leads to no other machine.
		if address.IsPrivate() && deviceOf(address) != deviceOf(public) {
			found = append(found, address)
		}
	}
	if len(found) != 1 {
		return netip.Addr{}
	}
	return found[0]
}

// checkPools refuses a first machine whose daemon would find no address pools.
func (h *host) checkPools() error {
	var routes []netip.Prefix
	for _, text := range h.facts["route"] {
		if !strings.Contains(text, "/") {
			text += "/32"
		}
		// The default route and those that lead nowhere begin with a word.
		if route, err := netip.ParsePrefix(text); err == nil {
			routes = append(routes, route)
		}
	}
	_, err := addresspool.Choose(routes, nil)
	return h.failed("choose the cluster's address pools", err)
}
