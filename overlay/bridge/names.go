package bridge

import (
	"net/netip"
	"slices"

	"skein/overlay/dns"
)

// AddZones adds the DNS zone of each network to out, by network id.
func (n *Networks) AddZones(out map[string]*dns.Zone) {
	for id, br := range n.byID {
		z := dns.NewZone(br.zoneName())
		for _, p := range append([]netip.Prefix{br.Subnet4, br.Subnet6}, br.More...) {
			if p.IsValid() {
				z.Subnets = append(z.Subnets, p)
			}
		}
		out[id] = z
	}
	for _, endpoints := range n.endpoints {
		for _, l := range endpoints {
			z := out[l.BridgeID]
			if z == nil || len(l.Names) == 0 {
				continue
			}
			for _, name := range dns.Unique(l.Names) {
				z.Add(name, false, l.Addr4.Addr(), l.Addr6.Addr())
			}
			z.Point(l.Addr4.Addr(), l.Names[0], false)
			z.Point(l.Addr6.Addr(), l.Names[0], false)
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
