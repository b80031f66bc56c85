package bridge

import (
	"net/netip"
	"slices"

	"skein/overlay/dns"
)

// Zone returns the names on a network, or nil. It follows the endpoints until the next Set.
func (n *Networks) Zone(id string) *dns.Zone { return n.zones[id] }

func (b Network) newZone() *dns.Zone {
	subnets := append([]netip.Prefix{b.Subnet4, b.Subnet6}, b.More...)
	return dns.NewZone(b.zoneName(), slices.DeleteFunc(subnets, func(p netip.Prefix) bool { return !p.IsValid() })...)
}

// replaceNames changes the names of a sandbox. It adds first, so that a name that stays is never missing.
func (n *Networks) replaceNames(old, now []Endpoint) {
	for _, l := range now {
		z := n.zones[l.BridgeID]
		if z == nil || len(l.Names) == 0 {
			continue
		}
		for _, name := range dns.Unique(l.Names) {
			z.Add(name, false, l.Addr4.Addr(), l.Addr6.Addr())
		}
		z.Point(l.Addr4.Addr(), l.Names[0], false)
		z.Point(l.Addr6.Addr(), l.Names[0], false)
	}
	for _, l := range old {
		z := n.zones[l.BridgeID]
		if z == nil {
			continue
		}
		for _, name := range dns.Unique(l.Names) {
			z.Remove(name, l.Addr4.Addr(), l.Addr6.Addr())
		}
		for _, six := range []bool{false, true} {
			if !slices.ContainsFunc(now, func(o Endpoint) bool {
				return o.BridgeID == l.BridgeID && len(o.Names) > 0 && o.addr(six) == l.addr(six)
			}) {
				z.Unpoint(l.addr(six))
			}
		}
	}
}

// LinkZone returns the aliases that only this endpoint's container resolves, or nil.
func (n *Networks) LinkZone(ep Endpoint) *dns.Zone {
	if len(ep.Links) == 0 {
		return nil
	}
	z := dns.NewZone("")
	for _, endpoints := range n.endpoints {
		for _, other := range endpoints {
			for _, k := range ep.Links {
				if other.BridgeID == ep.BridgeID && slices.Contains(other.Names, k.Target) {
					z.Add(k.Alias, false, other.Addr4.Addr(), other.Addr6.Addr())
				}
			}
		}
	}
	return z
}
