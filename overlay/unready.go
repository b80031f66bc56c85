// This file has the names that lead to tasks which are not ready. The members of a database are healthy only once they have found each
// other, so a name that stands for one task cannot wait for readiness. Names that balance load always do.

package overlay

import (
	"slices"
	"strings"

	"skein/overlay/dns"
)

// namePrecedence ranks the states of tasks that have the same name; the lowest gets it. A draining task comes before a starting one,
// because it is known to work. A lost task may well be alive.
var namePrecedence = map[EndpointState]int{Ready: 0, Draining: 1, Starting: 2, Lost: 3}

// nameHolders returns those of the endpoints with one name that the name leads to. The list must not be empty.
func nameHolders(endpoints []*Endpoint) []*Endpoint {
	first := slices.MinFunc(endpoints, func(a, b *Endpoint) int { return namePrecedence[a.State] - namePrecedence[b.State] })
	return slices.DeleteFunc(endpoints, func(e *Endpoint) bool { return e.State != first.State })
}

// unreadyZone has the own names of a network's unready tasks. It is asked after all other zones, so a service or a ready task with the
// same name wins, on whichever network it is.
func unreadyZone(nw *Network) *dns.Zone {
	byName := map[string][]*Endpoint{}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		if e.State == Ready || e.State == Waiting || e.ServiceID == "" {
			continue
		}
		for _, name := range dns.Unique(e.Names) {
			byName[name] = append(byName[name], e)
		}
	}
	zone := dns.NewZone(nw.Name)
	for name, endpoints := range byName {
		for _, e := range nameHolders(endpoints) {
			zone.Add(name, false, e.Addr4, e.Addr6)
		}
	}
	return zone
}

// unreadyReplicas returns, by service id, the unready task that the names of a single-replica service lead to.
//
// A service with a VIP keeps answering with it, and the VIP forwards to this task. If DNS gave out the task's own address, a client
// that resolves only once, such as nginx, would hold a dead address after the next deploy.
func unreadyReplicas(nw *Network) map[string]*Endpoint {
	tasks := map[string][]*Endpoint{}
	for _, s := range nw.Services {
		if s.SingleReplica {
			tasks[s.ID] = nil
		}
	}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		if list, single := tasks[e.ServiceID]; single && e.State != Waiting {
			tasks[e.ServiceID] = append(list, e)
		}
	}
	replicas := map[string]*Endpoint{}
	for _, s := range nw.Services {
		if len(tasks[s.ID]) == 0 {
			continue
		}
		holders := nameHolders(tasks[s.ID])
		if len(holders) > 1 {
			continue // the autoscaler has added tasks, and to choose among them would be load balancing
		}
		// A VIP sends nobody to a draining task: that one is stopped when its last connection has ended.
		task := holders[0]
		if task.State == Starting || task.State == Draining && s.DNSRR {
			replicas[s.ID] = task
		}
	}
	return replicas
}

// addUnreadyReplicas gives the services of unreadyReplicas those of their names that no ready task has.
func addUnreadyReplicas(zone *dns.Zone, nw *Network, replicas map[string]*Endpoint) {
	if len(replicas) == 0 {
		return
	}
	taken := readyNames(nw)
	for _, s := range nw.Services {
		task := replicas[s.ID]
		if task == nil {
			continue
		}
		for _, name := range dns.Unique(s.Names) {
			if taken[strings.ToLower(name)] {
				continue
			}
			if s.DNSRR {
				zone.Add(name, false, task.Addr4, task.Addr6)
			} else {
				zone.Add(name, true, s.VIP4, s.VIP6)
			}
		}
	}
}

// readyNames returns the names of a network's ready endpoints and of their services, in lower case.
func readyNames(nw *Network) map[string]bool {
	names := map[string]bool{}
	add := func(list []string) {
		for _, name := range list {
			names[strings.ToLower(name)] = true
		}
	}
	served := map[string]bool{}
	for i := range nw.Endpoints {
		if e := &nw.Endpoints[i]; e.State == Ready {
			served[e.ServiceID] = true
			add(e.Names)
		}
	}
	for _, s := range nw.Services {
		if served[s.ID] {
			add(s.Names)
		}
	}
	return names
}
