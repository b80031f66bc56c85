package overlay

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"skein/overlay/dns"
)

// directory finds the services and endpoints of one overlay network by name and by address. Answers are put together when they are asked
// for, so a change costs the same however many tasks, stacks and clients there are. It is safe for concurrent use.
type directory struct {
	self   uint32
	noIPv6 bool

	mu              sync.RWMutex
	counted         Records
	tasks           tasksByState
	servicesByName  lists[string, *Service]
	endpointsByName lists[string, *Endpoint]
	servicesByVIP   lists[netip.Addr, *Service]
	endpointsByAddr lists[netip.Addr, *Endpoint]
}

// anyStack, in place of a stack's name, stands for the whole network.
const anyStack = ""

func newDirectory(cfg *Config) *directory {
	return &directory{
		self: cfg.Self.Index, noIPv6: cfg.noIPv6, tasks: tasksByState{},
		servicesByName: lists[string, *Service]{}, endpointsByName: lists[string, *Endpoint]{},
		servicesByVIP: lists[netip.Addr, *Service]{}, endpointsByAddr: lists[netip.Addr, *Endpoint]{},
	}
}

func (d *directory) follow(now Records) {
	d.mu.Lock()
	defer d.mu.Unlock()
	countChanges(d.counted.Services, now.Services, func(s *Service, delta int) {
		for _, name := range dns.CanonicalNames(s.Names) {
			d.servicesByName.count(name, s, delta)
		}
		for vip := range s.vips() {
			d.servicesByVIP.count(vip, s, delta)
		}
	})
	countChanges(d.counted.Endpoints, now.Endpoints, func(e *Endpoint, delta int) {
		d.tasks.count(serviceState{e.ServiceID, e.State}, e, delta)
		for _, name := range dns.CanonicalNames(e.Names) {
			d.endpointsByName.count(name, e, delta)
		}
		for a := range validAddrs(e.Addr4, e.Addr6) {
			d.endpointsByAddr.count(a, e, delta)
		}
	})
	d.counted = now
}

// zone returns a zone whose names are those of lookup, which is called with the directory locked. reverse may be nil.
func (d *directory) zone(nw *Network, lookup func(name string) (dns.Record, bool), reverse func(netip.Addr) (string, bool)) *dns.Zone {
	locked := func(name string) (dns.Record, bool) {
		d.mu.RLock()
		defer d.mu.RUnlock()
		record, found := lookup(name)
		if d.noIPv6 {
			record.Addrs = slices.DeleteFunc(record.Addrs, netip.Addr.Is6)
		}
		return record, found
	}
	return dns.NewLiveZone(nw.Name, dns.Source{Lookup: locked, Reverse: reverse}, nw.subnets()...)
}

// readyZone has the names of the network's services and ready endpoints.
func (d *directory) readyZone(nw *Network) *dns.Zone {
	return d.zone(nw, func(name string) (dns.Record, bool) { return d.lookupReady(name, anyStack) }, d.reverse)
}

func (d *directory) lookupReady(name, stack string) (dns.Record, bool) {
	named := slices.DeleteFunc(d.endpointsNamed(name, stack), func(e *Endpoint) bool { return d.isBehindVIP(e, name) })
	return d.readyRecord(name, stack, named)
}

// isBehindVIP reports whether a task leaves a name to the VIP of its service. A client that resolves only once, such as nginx, would keep
// the task's address, which a task of another service gets after the next deploy.
func (d *directory) isBehindVIP(task *Endpoint, name string) bool {
	return slices.ContainsFunc(d.servicesByName[name], func(s *Service) bool { return s.ID == task.ServiceID && s.VIPOnly })
}

// readyRecord joins the services that have a name with the ready ones among the given endpoints of that name.
func (d *directory) readyRecord(name, stack string, named []*Endpoint) (record dns.Record, found bool) {
	var tasks []*Endpoint // whose own addresses are in the answer
	for _, e := range named {
		if e.State == Ready {
			tasks = append(tasks, e)
		}
	}
	services := d.servicesNamed(name, stack)
	var listed []*Service // those of tasks.NAME
	if service, ok := strings.CutPrefix(name, "tasks."); ok {
		listed = d.servicesNamed(service, stack)
	}
	found = len(tasks)+len(services)+len(listed) > 0
	record.Stable = found && len(tasks)+len(listed) == 0

	// An unready replica gets only those names of its service that lead to no ready task.
	taken := len(tasks) > 0 || slices.ContainsFunc(services, func(s *Service) bool { return len(d.readyTasks(s)) > 0 })
	for _, s := range services {
		record.Stable = record.Stable && !s.DNSRR
		switch replica := unreadyReplica(s, d.tasks); {
		case replica != nil && taken:
		case !s.DNSRR:
			record.Addrs = slices.AppendSeq(record.Addrs, s.vips())
		case replica != nil:
			tasks = append(tasks, replica)
		default:
			tasks = slices.AppendSeq(tasks, maps.Keys(d.readyTasks(s)))
		}
	}
	for _, s := range listed {
		tasks = slices.AppendSeq(tasks, maps.Keys(d.readyTasks(s)))
	}
	for _, s := range append(services, listed...) {
		if len(s.Ports) > 0 {
			record.Ports = s.Ports
		}
	}
	record.Addrs = appendAddrs(record.Addrs, tasks...)
	return record, found
}

func (d *directory) readyTasks(s *Service) counts[*Endpoint] {
	return d.tasks[serviceState{s.ID, Ready}]
}

// servicesNamed returns the services of a stack that have a name, sorted by id.
func (d *directory) servicesNamed(name, stack string) (services []*Service) {
	for _, s := range d.servicesByName[name] {
		if stack == anyStack || s.Stack == stack {
			services = append(services, s)
		}
	}
	slices.SortFunc(services, compareServices)
	return services
}

// endpointsNamed returns the endpoints of a stack that have a name, in any state.
func (d *directory) endpointsNamed(name, stack string) (endpoints []*Endpoint) {
	for _, e := range d.endpointsByName[name] {
		if stack == anyStack || d.stackOf(e) == stack {
			endpoints = append(endpoints, e)
		}
	}
	return endpoints
}

// reverse names an address. That helps the logs of others even while an endpoint starts or drains.
func (d *directory) reverse(a netip.Addr) (name string, stable bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var names []string
	if endpoints := d.endpointsByAddr[a]; len(endpoints) > 0 {
		names = slices.MaxFunc(endpoints, compareEndpoints).Names
	} else if services := d.servicesByVIP[a]; len(services) > 0 {
		names = slices.MaxFunc(services, compareServices).Names
		stable = true
	}
	if len(names) == 0 {
		return "", false
	}
	return names[0], stable
}

func compareServices(a, b *Service) int   { return cmp.Compare(a.ID, b.ID) }
func compareEndpoints(a, b *Endpoint) int { return cmp.Compare(a.ID, b.ID) }

func appendAddrs(addrs []netip.Addr, endpoints ...*Endpoint) []netip.Addr {
	for _, e := range endpoints {
		addrs = slices.AppendSeq(addrs, validAddrs(e.Addr4, e.Addr6))
	}
	return addrs
}
