package overlay

import (
	"net/netip"

	"skein/overlay/nft"
)

// vipBalancer fills the tables skein_vip of one network: who answers for which VIP.
type vipBalancer struct {
	self     uint32
	near     map[uint32]bool
	families []vipFamily

	counted Records
	tasks   tasksByState
	addrs   counts[netip.Addr] // of all endpoints
	local   counts[netip.Addr] // of those on this node

	delaying counts[*Service] // those with delayed ports
}

type vipFamily struct {
	v6     bool
	table  *nft.Table
	dealer *dealer
}

func newVIPBalancer(cfg *Config) *vipBalancer {
	return &vipBalancer{
		self: cfg.Self.Index, near: cfg.neighbours(),
		tasks: tasksByState{}, addrs: counts[netip.Addr]{}, local: counts[netip.Addr]{}, delaying: counts[*Service]{},
	}
}

// adopt takes over the table of one family, before the first follow.
func (v *vipBalancer) adopt(table *nft.Table) {
	table.Set("self").Replace(nil)
	v.families = append(v.families, vipFamily{table.Family == nft.IPv6, table, newDealer(table, "vips")})
}

func (v *vipBalancer) follow(now Records) {
	// Endpoints are counted for the services as they were. A service that changed then takes all of its tasks along.
	countChanges(v.counted.Endpoints, now.Endpoints, v.countEndpoint)
	countChanges(v.counted.Services, now.Services, v.countService)
	v.counted = now
	for _, f := range v.families {
		f.dealer.deal()
		v.writeDelays(f)
	}
}

func (v *vipBalancer) countEndpoint(e *Endpoint, delta int) {
	service := v.counted.Services.Get(e.ServiceID)
	v.countBackend(service, unreadyReplica(service, v.tasks), countOut)
	v.tasks.count(serviceState{e.ServiceID, e.State}, e, delta)
	v.countBackend(service, unreadyReplica(service, v.tasks), countIn)
	if e.State == Ready {
		v.countBackend(service, e, delta)
	}
	for _, f := range v.families {
		a := pick(f.v6, e.Addr4, e.Addr6)
		if !a.IsValid() {
			continue
		}
		v.addrs.count(a, delta)
		if e.Node == v.self {
			v.local.count(a, delta)
			setMember(f.table.Set("self"), nft.SelfKey(a), v.local.has(a))
		}
	}
}

func (v *vipBalancer) countService(s *Service, delta int) {
	if len(s.DelayedPorts) > 0 {
		v.delaying.count(s, delta)
	}
	v.countBackend(s, unreadyReplica(s, v.tasks), delta)
	for task := range v.tasks[serviceState{s.ID, Ready}] {
		v.countBackend(s, task, delta)
	}
}

// countBackend counts a task for the VIPs of a service. It does nothing if either is nil.
func (v *vipBalancer) countBackend(s *Service, task *Endpoint, delta int) {
	if s == nil || task == nil || s.DNSRR {
		return
	}
	for _, f := range v.families {
		vip, backend := pick(f.v6, s.VIP4, s.VIP6), pick(f.v6, task.Addr4, task.Addr6)
		if vip.IsValid() && backend.IsValid() {
			f.dealer.count(nft.AddrKey(vip), nft.AddrKey(backend), v.near[task.Node], delta)
		}
	}
}

func setMember(set *nft.Set, key string, member bool) {
	if member {
		set.Put(key, "")
	} else {
		set.Delete(key)
	}
}
