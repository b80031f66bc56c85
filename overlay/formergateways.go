package overlay

import (
	"net/netip"
	"slices"
	"time"

	"skein/overlay/ident"
)

// forgetGatewaysAfter is half of the time for which managers keep a released address unused, so that no start has to wait for the search.
const forgetGatewaysAfter = 30 * time.Second

// formerGateways are the addresses of removed gateway endpoints to which conntrack entries may still lead. Those that came from other nodes
// or from the proxy do no harm until the address is used again, so one search of the kernel's table serves many removals.
type formerGateways struct {
	addrs []netip.Addr
	since time.Time // when the first of them was removed
}

func (f *formerGateways) add(addr netip.Addr) {
	if len(f.addrs) == 0 {
		f.since = time.Now()
	}
	f.addrs = append(f.addrs, addr)
}

func (f *formerGateways) sharesAddress(g gateway) bool {
	return slices.Contains(f.addrs, g.v4) || slices.Contains(f.addrs, g.v6)
}

// forgetGateways drops the flows of all former gateway endpoints.
func (m *mesh) forgetGateways() error {
	_, err := m.host.NFT.ForgetFlows(0, m.former.addrs...)
	// A failed search is not repeated, because by then a new container may have one of the addresses.
	m.former = formerGateways{}
	return err
}

// forgetOldGateways calls forgetGateways if that is due.
func (d *Driver) forgetOldGateways(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.mesh.former.since) < forgetGatewaysAfter {
		return
	}
	if err := d.mesh.forgetGateways(); err != nil {
		d.log.Warn("cannot delete the connection tracking entries of removed containers", "err", err)
	}
}

// isVacant reports whether an address is of this node's block and not in use. A new daemon recognises former gateway endpoints by that.
func (m *mesh) isVacant(addr netip.Addr) bool {
	self := m.cfg.Self.Index
	block, own := ident.NodeBlock(m.cfg.MeshPool, self), ident.NodeAddr(m.cfg.MeshPool, self)
	if addr.Is6() && m.cfg.MeshPool6.IsValid() {
		block, own = ident.NodeBlock6(m.cfg.MeshPool6, self), ident.NodeAddr6(m.cfg.MeshPool6, self)
	}
	return block.Contains(addr) && addr != own && !m.isLocalGateway(addr)
}
