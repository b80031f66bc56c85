// This file keeps the names of a stack apart from those of other stacks. Production and staging often share the network of a proxy, and
// both have a service called "db".

package overlay

import (
	"net/netip"

	"skein/overlay/dns"
)

// stackZone has the names of one stack on one network.
type stackZone struct {
	ready   *dns.Zone // see networkZone
	unready *dns.Zone // see unreadyZone
}

// preferredZones returns the zones that a sandbox asks before those of its whole networks: its own names, and those of its stack.
// The stack wins even if it has no ready task for a name. A refused connection is better than one to another environment's database.
func (r *resolver) preferredZones(s Sandbox) []*dns.Zone {
	var ready, unready []*dns.Zone
	for _, leg := range s.Legs {
		network := r.zones[leg.NetworkID]
		if own := network.own[leg.Addr4.Addr()]; own != nil {
			ready = append(ready, own)
		}
		if stack := network.stacks[leg.Addr4.Addr()]; stack != nil {
			ready = append(ready, stack.ready)
			unready = append(unready, stack.unready)
		}
	}
	return append(ready, unready...)
}

// stackZones returns the names of its stack for each task of a node, by the task's IPv4 address. whole is the network's own zone.
func stackZones(nw *Network, whole *dns.Zone, node uint32) map[netip.Addr]*stackZone {
	zones := map[netip.Addr]*stackZone{}
	for _, part := range splitByStack(nw) {
		var zone *stackZone
		for i := range part.Endpoints {
			task := &part.Endpoints[i]
			if task.Node != node {
				continue
			}
			if zone == nil {
				zone = newStackZone(part, nw, whole)
			}
			zones[task.Addr4] = zone
		}
	}
	return zones
}

// newStackZone builds the names of part, which is one stack of nw.
func newStackZone(part, nw *Network, whole *dns.Zone) *stackZone {
	zone := &stackZone{ready: whole, unready: unreadyZone(part)}
	// Most networks hold one stack and nothing else. Their names need not be built twice.
	if len(part.Services) < len(nw.Services) || len(part.Endpoints) < len(nw.Endpoints) {
		zone.ready = networkZone(part)
	}
	// A task that waits for its restart has no address yet, but its host name must not fall to another stack meanwhile.
	for i := range part.Endpoints {
		if task := &part.Endpoints[i]; task.State == Waiting {
			for _, name := range task.Names {
				zone.unready.Add(name, false)
			}
		}
	}
	return zone
}

// splitByStack returns the services and tasks of each stack as a network of their own.
func splitByStack(nw *Network) map[string]*Network {
	parts := map[string]*Network{}
	partOfService := map[string]*Network{}
	for _, service := range nw.Services {
		if service.Stack == "" {
			continue
		}
		part := parts[service.Stack]
		if part == nil {
			part = &Network{Name: nw.Name}
			parts[service.Stack] = part
		}
		part.Services = append(part.Services, service)
		partOfService[service.ID] = part
	}
	for _, endpoint := range nw.Endpoints {
		if part := partOfService[endpoint.ServiceID]; part != nil {
			part.Endpoints = append(part.Endpoints, endpoint)
		}
	}
	return parts
}
