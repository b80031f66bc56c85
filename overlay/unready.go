// This file has the names that lead to tasks which are not ready. The members of a database are healthy only once they have found each
// other, so a name that stands for one task cannot wait for readiness. Names that balance load always do.

package overlay

import "skein/overlay/dns"

// namePrecedence ranks the states of tasks that have the same name; the first gets it. A draining task comes before a starting one,
// because it is known to work. A lost task may well be alive.
var namePrecedence = []EndpointState{Ready, Draining, Starting, Lost}

// tasksByState has the endpoints of a network by their service and state.
type tasksByState = groups[serviceState, *Endpoint]

type serviceState struct {
	service string
	state   EndpointState
}

// unreadyZone has the own names of a network's unready tasks. It is asked after all other zones, so a service or a ready task with the
// same name wins, on whichever network it is.
func (d *directory) unreadyZone(nw *Network) *dns.Zone {
	return d.zone(nw, func(name string) (dns.Record, bool) { return d.lookupUnready(name, anyStack) }, nil)
}

// lookupUnready also finds a ready task, because it may have become ready since the query passed the zones before.
func (d *directory) lookupUnready(name, stack string) (record dns.Record, found bool) {
	named := d.endpointsNamed(name, stack)
	for _, state := range namePrecedence {
		for _, e := range named {
			if e.State == state && e.ServiceID != "" {
				record.Addrs = appendAddrs(record.Addrs, e)
				found = true
			}
		}
		if found {
			break
		}
	}
	return record, found
}

// unreadyReplica returns the unready task that the names of a single-replica service lead to, or nil. The service may be nil.
//
// A service with a VIP keeps answering with it, and the VIP forwards to this task. If DNS gave out the task's own address, a client
// that resolves only once, such as nginx, would hold a dead address after the next deploy.
func unreadyReplica(s *Service, tasks tasksByState) *Endpoint {
	if s == nil || !s.SingleReplica {
		return nil
	}
	for _, state := range namePrecedence {
		holders := tasks[serviceState{s.ID, state}]
		if len(holders) == 0 {
			continue
		}
		// A VIP sends nobody to a draining task: that one is stopped when its last connection has ended.
		reachable := state == Starting || state == Draining && s.DNSRR
		// There are several if the autoscaler has added tasks, and to choose among them would be load balancing.
		if !reachable || len(holders) > 1 {
			return nil
		}
		for task := range holders {
			return task
		}
	}
	return nil
}
