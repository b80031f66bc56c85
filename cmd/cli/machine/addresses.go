package machine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"skein/manager/api/site"
)

func (h *host) ownAddresses() (all []netip.Addr) {
	for _, text := range h.facts["address"] {
		if a, err := netip.ParseAddr(text); err == nil {
			all = append(all, a)
		}
	}
	return all
}

// login returns the address and the port at which the machine has taken our login.
func (h *host) login() (netip.Addr, string) {
	words := strings.Fields(h.facts.get("ssh"))
	if len(words) != 4 {
		return netip.Addr{}, "22"
	}
	a, _ := netip.ParseAddr(words[2]) // invalid, then
	return a, words[3]
}

// outside is the address under which this computer knows the machine. Behind NAT it is on none of its devices.
func (h *host) outside(ctx context.Context) netip.Addr {
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", h.HostName(ctx)) // a jump host may know names that we do not
	slices.SortStableFunc(found, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() })
	if len(found) > 0 && found[0].IsGlobalUnicast() {
		return found[0].Unmap()
	}
	a, _ := h.login()
	return a
}

// neighbours returns the address of each host on the private network of one of the anchor's, or nil unless the anchor reaches all of them.
// Clouds give each zone a subnet, and some give a device a /32: so the first 16 bits count.
func neighbours(ctx context.Context, anchor *host, at netip.Addr, hosts []*host) (found []netip.Addr) {
	network, _ := at.Prefix(16)
	for _, h := range hosts {
		own := h.ownAddresses()
		i := slices.IndexFunc(own, func(a netip.Addr) bool { return network.Contains(a) && a != at && !slices.Contains(found, a) })
		if i < 0 || site.Public(at) {
			return nil
		}
		_, port := h.login()
		if closed, err := anchor.closed(ctx, port, own[i].String()); err != nil || len(closed) > 0 {
			return nil
		}
		found = append(found, own[i])
	}
	return found
}

// chooseAddresses gives each host without an address one: on a private network that all share with the anchor, or else the one that ssh uses.
func chooseAddresses(ctx context.Context, anchor *host, hosts []*host) error {
	open := slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h == anchor || h.address.IsValid() })
	candidates := []netip.Addr{anchor.address}
	if !anchor.address.IsValid() {
		candidates = anchor.ownAddresses()
	}
	for _, at := range candidates {
		if found := neighbours(ctx, anchor, at, open); found != nil {
			anchor.address = at
			for i, h := range open {
				h.address = found[i]
			}
			break
		}
	}
	taken := map[netip.Addr]*host{}
	for _, h := range append([]*host{anchor}, hosts...) {
		if !h.address.IsValid() {
			h.address = h.outside(ctx)
		}
		if other := taken[h.address]; !h.address.IsGlobalUnicast() || h.address.Is4() != anchor.address.Is4() || other != nil && other != h {
			return fmt.Errorf("machine %s: its address %s does not fit: each node needs one of its own, and all of one family. Name it with --address %s=ADDRESS", h, h.address, h)
		}
		taken[h.address] = h
	}
	return nil
}
