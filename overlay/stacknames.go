// This file keeps the names of a stack apart from those of other stacks. Production and staging often share the network of a proxy, and
// both have a service called "db".

package overlay

import "skein/overlay/dns"

// preferredZones returns the zones that a sandbox asks before those of its whole networks: its own names, and those of its stack.
// The stack wins even if it has no ready task for a name. A refused connection is better than one to another environment's database.
func (r *resolver) preferredZones(s Sandbox) []*dns.Zone {
	var ready, unready []*dns.Zone
	for _, leg := range s.Legs {
		d, nw := r.directories[leg.NetworkID], r.cfg.network(leg.NetworkID)
		if d == nil {
			continue
		}
		client := leg.Addr4.Addr()
		ready = append(ready, d.zone(nw, d.askedBy(client, d.lookupOwn), nil))
		ready = append(ready, d.zone(nw, d.askedBy(client, d.lookupOwnHostname), nil))
		ready = append(ready, d.zone(nw, d.askedBy(client, d.lookupReadyInStack), d.reverse))
		unready = append(unready, d.zone(nw, d.askedBy(client, d.lookupUnreadyInStack), nil))
	}
	return append(ready, unready...)
}

// stackOf returns the stack of an endpoint, or "" if it is in none.
func (d *directory) stackOf(e *Endpoint) string {
	if service := d.counted.Services.Get(e.ServiceID); service != nil {
		return service.Stack
	}
	return ""
}

func (d *directory) lookupReadyInStack(name string, client *Endpoint) (dns.Record, bool) {
	stack := d.stackOf(client)
	if stack == "" {
		return dns.Record{}, false
	}
	return d.lookupReady(name, stack)
}

func (d *directory) lookupUnreadyInStack(name string, client *Endpoint) (dns.Record, bool) {
	stack := d.stackOf(client)
	if stack == "" {
		return dns.Record{}, false
	}
	record, found := d.lookupUnready(name, stack)
	// A task that waits for its restart has no address yet, but its host name must not fall to another stack meanwhile.
	return record, found || len(d.endpointsNamed(name, stack)) > 0
}
