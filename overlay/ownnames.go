package overlay

import (
	"net/netip"
	"slices"

	"skein/overlay/dns"
)

// ownZones has the names that the starting tasks of a node resolve to themselves, by their IPv4 addresses. A health check may ask the
// service's name, which leads to its ready siblings otherwise. A name without a VIP keeps its ready tasks too: peers find each other by it.
func ownZones(nw *Network, shared cachedZone, node uint32) map[netip.Addr]*dns.Zone {
	zones := map[netip.Addr]*dns.Zone{}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		if e.Node != node || e.State != Starting && e.State != Waiting {
			continue
		}
		at := slices.IndexFunc(nw.Services, func(s Service) bool { return s.ID == e.ServiceID })
		if at < 0 {
			continue
		}
		others := dns.View{Zones: []*dns.Zone{shared.zone}}
		if stack := shared.stacks[e.Addr4]; stack != nil {
			others.Zones[0] = stack.ready
		}
		s, z := nw.Services[at], dns.NewZone(nw.Name)
		for _, name := range dns.Unique(s.Names) {
			z.Add(name, false, e.Addr4, e.Addr6)
			if ready, _ := others.Lookup(name); s.DNSRR && !slices.Contains(ready.Addrs, e.Addr4) {
				z.Add(name, false, ready.Addrs...)
			}
			z.Serve(name, s.Ports)
		}
		zones[e.Addr4] = z
	}
	return zones
}
