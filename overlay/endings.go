package overlay

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
	"skein/overlay/probe"
)

// What is in the connection tracking table decides where a client's packets go, whatever the slots say. So entries are ended
//
//   - of a backend that takes no new clients: those of UDP, which have no end of their own and would lead to a process that is about to
//     stop. The client's next packet is dealt again.
//   - of a published port that leads elsewhere than before: those of UDP and SCTP that still go the old way, be it to no backend at all. Each
//     packet of the client would keep them.
//   - of a backend that is gone, or whose node does not answer (lost.go): all. Clients of TCP get a reset (probe.Reset): they may be waiting for an
//     answer and would never send a packet to find out.

// endings are which backends of published ports there were. Looking for flows costs a walk of the kernel's whole table, so no other
// task is looked for.
type endings struct {
	udp   map[netip.Addr]bool // those of UDP ports, when the flows were looked at last
	dealt map[netip.Addr]bool // those that may have flows; nil: not looked at in this daemon's life
}

// backendUses says what the addresses of the mesh's backends are used for now.
type backendUses struct {
	known   counts[netip.Addr]  // their flows go on
	serving counts[netip.Addr]  // they get new clients of a published port
	udp     counts[netip.Addr]  // they get those of a UDP port
	changed map[netip.Addr]bool // since flows were ended last
}

func newBackendUses() backendUses {
	return backendUses{known: counts[netip.Addr]{}, serving: counts[netip.Addr]{}, udp: counts[netip.Addr]{}, changed: map[netip.Addr]bool{}}
}

func (u *backendUses) countKnown(a netip.Addr, delta int) {
	u.known.count(a, delta)
	u.changed[a] = true
}

func (u *backendUses) countServing(a netip.Addr, protocol byte, delta int) {
	u.serving.count(a, delta)
	if protocol == unix.IPPROTO_UDP {
		u.udp.count(a, delta)
	}
	u.changed[a] = true
}

// endFlows ends what led to backends that left with the change under way. With recounted, the uses do not know who was there before.
func (m *mesh) endFlows(recounted bool) error {
	e, uses := &m.ends, &m.ports.uses
	if e.dealt == nil { // what left while no daemon was here
		if err := m.endStrays(uses.known); err != nil {
			return err
		}
		e.dealt, e.udp = map[netip.Addr]bool{}, map[netip.Addr]bool{}
		for a := range uses.known {
			e.dealt[a] = true
		}
	}
	if recounted {
		maps.Copy(uses.changed, e.dealt)
	}
	var left, gone []netip.Addr
	for a := range uses.changed {
		if uses.serving.has(a) {
			e.dealt[a] = true
		}
		switch {
		case uses.udp.has(a):
			e.udp[a] = true
		case e.dealt[a] && !uses.known.has(a):
			gone = append(gone, a)
		case e.udp[a]:
			left = append(left, a)
		}
	}
	_, err := m.host.NFT.EndDealtFlows(movable, left...)
	if err := errors.Join(err, end(m.host.NS, m.host.NFT, gone...)); err != nil {
		return err
	}
	for _, a := range gone {
		delete(e.dealt, a)
	}
	for _, a := range append(left, gone...) {
		delete(e.udp, a)
	}
	uses.changed = map[netip.Addr]bool{}
	return nil
}

// endStrays ends all flows to backends on the mesh that nobody knows.
func (m *mesh) endStrays(known counts[netip.Addr]) error {
	ended, err := m.host.NFT.EndAnyFlows(func(f nft.Flow) bool {
		onMesh := m.cfg.MeshPool.Contains(f.Backend) || (m.cfg.MeshPool6.IsValid() && m.cfg.MeshPool6.Contains(f.Backend))
		if m.isVacant(f.Backend) {
			return true
		}
		return onMesh && f.Dealt() && !known.has(f.Backend) && !m.isLocalGateway(f.Backend)
	})
	if err != nil {
		return err
	}
	return probe.Reset(m.host.NS, ended)
}

// endStale ends the flows to changed ports that still go the old way. A port of the mesh wins over a bridge's.
func (m *mesh) endStale() error {
	return m.flows.EndStale(func(f nft.Flow) bool {
		if t := m.tables[ident.FamilyIndex(f.Server.Addr())]; t != nil && t.deals(f.Protocol, f.Server) {
			return !m.ports.uses.serving.has(f.Backend)
		}
		return m.bridges.Stale(f)
	})
}

// endNetworkFlows ends what led to endpoints that a network's new state has no more, or that take no new clients.
func (r *router) endNetworkFlows(nw *Network) error {
	var left, gone []netip.Addr
	for c := range nw.Endpoints.Since(r.flowsFollow) {
		if c.Old == nil {
			continue
		}
		stillReady := c.New != nil && c.New.State == Ready
		for _, f := range r.balancer.families {
			switch a := pick(f.v6, c.Old.Addr4, c.Old.Addr6); {
			case !a.IsValid():
			case !r.balancer.addrs.has(a):
				gone = append(gone, a)
			case c.Old.State == Ready && !stillReady:
				left = append(left, a)
			}
		}
	}
	_, err := r.nft.EndDealtFlows(movable, left...)
	if err := errors.Join(err, end(r.ns, r.nft, gone...)); err != nil {
		return err
	}
	r.flowsFollow = nw.Endpoints
	return nil
}

// movable flows can be dealt again. A connection that is just opening cannot: its answer may pass before its entry is deleted.
const movable = nft.UDPFlows

// end ends all flows that were dealt to backends, and tells their clients.
func end(ns *link.NS, flows *nft.Syncer, backends ...netip.Addr) error {
	ended, err := flows.EndDealtFlows(nft.AllFlows, backends...)
	err = errors.Join(err, probe.Reset(ns, ended))
	if err != nil {
		return fmt.Errorf("end connections to %v: %w", backends, err)
	}
	return nil
}
