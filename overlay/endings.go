package overlay

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/host"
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

// endings are which backends of published ports there were and are. Looking for flows costs a walk of the kernel's whole table, so no other
// task is looked for.
type endings struct {
	backends map[netip.Addr]bool // now
	udp      map[netip.Addr]bool // those of UDP ports, when the flows were looked at last
	dealt    map[netip.Addr]bool // those that may have flows; nil: not looked at in this daemon's life
}

// endFlows ends what led to backends that left with the change under way.
func (m *mesh) endFlows() error {
	e := &m.ends
	known, udp := map[netip.Addr]bool{}, map[netip.Addr]bool{}
	note := func(in map[netip.Addr]bool, list []Backend) {
		for _, b := range list {
			in[b.Addr4], in[b.Addr6] = true, true
		}
		delete(in, netip.Addr{})
	}
	for _, p := range m.cfg.Mesh.Ports {
		note(known, p.Backends)
		note(known, p.Soon)
		if proto, _ := host.Protocol(p.Protocol); proto == unix.IPPROTO_UDP {
			note(udp, p.Backends)
		}
	}
	note(known, m.cfg.Mesh.Leaving)
	note(known, m.cfg.Mesh.Lost)
	if e.dealt == nil { // what left while no daemon was here
		err := m.endStrays(known)
		if err == nil {
			e.dealt, e.udp = known, udp
		}
		return err
	}
	maps.Copy(e.dealt, e.backends)
	var left, gone []netip.Addr
	for a := range e.dealt {
		if !known[a] {
			gone = append(gone, a)
		} else if e.udp[a] && !udp[a] {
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
	e.udp = udp
	return nil
}

// endStrays ends all flows to backends on the mesh that nobody knows.
func (m *mesh) endStrays(known map[netip.Addr]bool) error {
	ended, err := m.host.NFT.EndAnyFlows(func(f nft.Flow) bool {
		onMesh := m.cfg.MeshPool.Contains(f.Backend) || (m.cfg.MeshPool6.IsValid() && m.cfg.MeshPool6.Contains(f.Backend))
		if m.isVacant(f.Backend) {
			return true
		}
		return onMesh && f.Dealt() && !known[f.Backend] && !m.isLocalGateway(f.Backend)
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
			return !m.ends.backends[f.Backend]
		}
		return m.bridges.Stale(f)
	})
}

// endNetworkFlows ends what led to endpoints that a network's new state has no more, or that take no new clients.
func (r *router) endNetworkFlows(nw *Network) error {
	if r.applied == nil {
		return nil
	}
	now := make(map[netip.Addr]EndpointState, 2*len(nw.Endpoints))
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		now[e.Addr4], now[e.Addr6] = e.State, e.State
	}
	var left, gone []netip.Addr
	for i := range r.applied.Endpoints {
		e := &r.applied.Endpoints[i]
		for _, a := range []netip.Addr{e.Addr4, e.Addr6} {
			state, here := now[a]
			switch {
			case !a.IsValid():
			case !here:
				gone = append(gone, a)
			case e.State == Ready && state != Ready:
				left = append(left, a)
			}
		}
	}
	_, err := r.nft.EndDealtFlows(movable, left...)
	return errors.Join(err, end(r.ns, r.nft, gone...))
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
