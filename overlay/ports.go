package overlay

import (
	"cmp"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/host"
	"skein/overlay/nft"
)

// portBalancer fills what follows from published ports into the tables skein_mesh.
type portBalancer struct {
	self     uint32
	near     map[uint32]bool
	families []portFamily

	counted   Mesh
	tasks     groups[string, *Backend] // by service id
	claims    lists[string, portClaim] // by nft.PortKey
	unsettled map[string]bool          // ports whose claims changed
	served    map[string]portClaim     // the claim that has each port
	servedOf  lists[string, portClaim] // the same by service id, without host mode

	uses           backendUses
	targets        counts[target]
	targetsChanged bool
}

type portFamily struct {
	v6     bool
	table  *nft.Table
	dealer *dealer
}

// portClaim is a port that a service publishes, or that one task of this node publishes in host mode.
type portClaim struct {
	*PublishedPort
	service string
	task    *Backend // in host mode
}

// target is a port of a local gateway endpoint that may be reached through the mesh.
type target struct {
	addr     netip.Addr
	protocol byte
	port     uint16
}

func (p *PublishedPort) protocol() byte {
	number, _ := host.Protocol(p.Protocol)
	return number
}

func (p *PublishedPort) key() string { return nft.PortKey(p.protocol(), p.Published) }

// compareClaims orders the claims of one port; the first gets it. A port of this node alone wins over the cluster's.
func compareClaims(a, b portClaim) int {
	switch {
	case a.task != nil && b.task != nil:
		return cmp.Compare(a.task.ID, b.task.ID)
	case a.task != nil:
		return -1
	case b.task != nil:
		return 1
	}
	return cmp.Compare(a.service, b.service)
}

func newPortBalancer(cfg *Config) *portBalancer {
	return &portBalancer{
		self: cfg.Self.Index, near: cfg.neighbours(),
		tasks: groups[string, *Backend]{}, claims: lists[string, portClaim]{}, unsettled: map[string]bool{},
		served: map[string]portClaim{}, servedOf: lists[string, portClaim]{},
		uses: newBackendUses(), targets: counts[target]{}, targetsChanged: true,
	}
}

// follow counts the changed backends for the ports as they are served, and notes the ports that must be settled anew.
func (p *portBalancer) follow(now Mesh) {
	countChanges(p.counted.Backends, now.Backends, p.countTask)
	countChanges(p.counted.Services, now.Services, func(s *MeshService, delta int) {
		for i := range s.Ports {
			p.countClaim(portClaim{&s.Ports[i], s.ID, nil}, delta)
		}
	})
	p.counted = now
}

// adopt takes over the table of one family, before the first settle.
func (p *portBalancer) adopt(table *nft.Table) {
	for _, name := range []string{"published", "bound", "bound_at", "delayed"} {
		table.Set(name).Replace(nil)
	}
	p.families = append(p.families, portFamily{table.Family == nft.IPv6, table, newDealer(table, "pubs")})
}

// settle gives each unsettled port to the first of its claims that is not refused, and brings the tables up to date.
func (p *portBalancer) settle(refused func(portClaim) bool) {
	for key := range p.unsettled {
		if before, ok := p.served[key]; ok {
			p.countServed(before, countOut)
			delete(p.served, key)
		}
		if claims := slices.DeleteFunc(slices.Clone(p.claims[key]), refused); len(claims) > 0 {
			p.served[key] = slices.MinFunc(claims, compareClaims)
			p.countServed(p.served[key], countIn)
		}
	}
	p.unsettled = map[string]bool{}
	for _, f := range p.families {
		f.dealer.deal()
	}
}

func (p *portBalancer) countClaim(c portClaim, delta int) {
	p.claims.count(c.key(), c, delta)
	p.unsettled[c.key()] = true
}

func (p *portBalancer) countTask(b *Backend, delta int) {
	local := b.Node == p.self
	p.tasks.count(b.ServiceID, b, delta)
	for _, c := range p.servedOf[b.ServiceID] {
		p.countBackend(c, b, delta)
	}
	if local && b.State == Ready {
		for i := range b.HostPorts {
			p.countClaim(portClaim{&b.HostPorts[i], b.ServiceID, b}, delta)
		}
	}
	for a := range validAddrs(b.Addr4, b.Addr6) {
		if b.mayHaveFlows() || local && b.State == Starting {
			p.uses.countKnown(a, delta)
		}
		if local {
			for _, port := range b.RoutePorts {
				p.countTarget(target{a, unix.IPPROTO_TCP, port}, delta)
			}
		}
	}
}

// mayHaveFlows reports whether a backend takes clients, or did so before.
func (b *Backend) mayHaveFlows() bool {
	return b.State == Ready || b.State == Draining || b.State == Lost
}

// countServed opens a port with all its backends, or closes it.
func (p *portBalancer) countServed(c portClaim, delta int) {
	open := delta == countIn
	for _, f := range p.families {
		setMember(f.table.Set("published"), c.key(), open)
		setMember(f.table.Set("delayed"), c.key(), open && c.Delayed)
		setMember(f.table.Set("bound"), c.key(), open && c.Addrs != nil)
		for _, a := range c.Addrs {
			if a.IsValid() && a.Is6() == f.v6 {
				setMember(f.table.Set("bound_at"), nft.TargetKey(a, c.protocol(), c.Published), open)
			}
		}
	}
	if c.task != nil {
		p.countBackend(c, c.task, delta)
		return
	}
	p.servedOf.count(c.service, c, delta)
	for b := range p.tasks[c.service] {
		p.countBackend(c, b, delta)
	}
}

func (p *portBalancer) countBackend(c portClaim, b *Backend, delta int) {
	excluded := b.NoBoundPorts && c.Addrs != nil && c.task == nil
	serves := b.State == Ready && !excluded
	port := b.targetOf(c)
	for _, f := range p.families {
		a := pick(f.v6, b.Addr4, b.Addr6)
		if !a.IsValid() {
			continue
		}
		if serves {
			f.dealer.count(c.key(), nft.AddrPort(a, port), p.near[b.Node], delta)
			p.uses.countServing(a, c.protocol(), delta)
		}
		// A starting task may be reached already, because another node may learn before this one that it is ready.
		if b.Node == p.self && (serves || b.State == Starting) {
			p.countTarget(target{a, c.protocol(), port}, delta)
			if port != c.Target { // Older nodes know only the service's target, and the task may listen on both.
				p.countTarget(target{a, c.protocol(), c.Target}, delta)
			}
		}
	}
}

// targetOf returns the port of a backend that a published port leads to.
func (b *Backend) targetOf(c portClaim) uint16 {
	for _, own := range b.OwnTargets {
		if own.Published == c.Published && own.Protocol == c.Protocol {
			return own.Target
		}
	}
	return c.Target
}

func (p *portBalancer) countTarget(t target, delta int) {
	p.targets.count(t, delta)
	p.targetsChanged = true
}
