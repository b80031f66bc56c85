package machine

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"skein/manager/api/addresspool"
	"skein/manager/api/site"
)

// chooseFirstAddresses gives addresses to the machines of a new cluster.
func (a *addition) chooseFirstAddresses(ctx context.Context) error {
	first := a.named[0]
	chosenByUser := first.address.IsValid()
	insteadOfPublic := false
	if len(a.named) == 1 && !chosenByUser {
		first.address = first.privateAlternative(first.outside(ctx))
		insteadOfPublic = first.address.IsValid()
	}

	undecided := withoutAddress(first, a.named)
	network, err := findSharedNetwork(ctx, first, undecided)
	if err != nil {
		return err
	}

	// Without SSH between them, nothing says that later machines will be on this network too.
	// So it only stands in for public addresses, and neither for a VPN nor beside a public address that the user has chosen.
	wouldBePublic := slices.ContainsFunc(withoutAddress(nil, a.named), func(h *host) bool { return site.Public(h.outside(ctx)) })
	hasPublic := slices.ContainsFunc(addressesOf(nil, a.named), site.Public)
	switch {
	case network.bySSH:
		network.assign(first)
	case network.bothWays && wouldBePublic && !hasPublic:
		network.assign(first)
		insteadOfPublic = true
	}

	a.privateByDefault = insteadOfPublic && !chosenByUser
	return completeAddresses(ctx, first, a.named)
}

// addressBehindNAT returns the private address to which NAT leads a public one, or else an invalid address.
// That is where our login has arrived, so a VPN or a bridge on the machine is never taken for it.
func (h *host) addressBehindNAT(public netip.Addr) netip.Addr {
	inside, _ := h.login()
	own := h.ownAddresses()
	// A machine that also has a public address of its own is reached by a floating one, which leads to no private network.
	if !site.Public(public) || slices.ContainsFunc(own, site.Public) || !inside.IsPrivate() || !slices.Contains(own, inside) {
		return netip.Addr{}
	}
	return inside
}

// privateAlternative returns the machine's address on its one private network, or else an invalid address.
func (h *host) privateAlternative(public netip.Addr) netip.Addr {
	deviceOf := func(a netip.Addr) string { return h.facts.get("device." + a.String()) }
	if !site.Public(public) {
		return netip.Addr{}
	}
	if deviceOf(public) == "" {
		return h.addressBehindNAT(public)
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
