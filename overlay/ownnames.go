package overlay

import (
	"net/netip"
	"slices"

	"skein/overlay/dns"
)

// ownZones has the names that the starting tasks of a node resolve to themselves, by their IPv4 addresses. A health check may ask the
// service's name, which leads to its ready siblings otherwise. A name without a VIP keeps its ready tasks too: peers find each other by it.
func ownZones(nw *Network, shared *dns.Zone, node uint32) map[netip.Addr]*dns.Zone {
	zones, others := map[netip.Addr]*dns.Zone{}, dns.View{Zones: []*dns.Zone{shared}}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		if e.Node != node || e.State != Starting && e.State != Waiting {
			continue
		}
		at := slices.IndexFunc(nw.Services, func(s Service) bool { return s.ID == e.ServiceID })
		if at < 0 {
			continue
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
