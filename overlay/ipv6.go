package overlay

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// dropIPv6 leaves cfg alone where the kernel has IPv6, else it returns one without.
func (d *Driver) dropIPv6(cfg Config) Config {
	if d.host.IPv6 {
		return cfg
	}
	cfg.MeshPool6 = netip.Prefix{}
	cfg.Networks = slices.Clone(cfg.Networks)
	for i := range cfg.Networks {
		cfg.Networks[i].Subnet6 = netip.Prefix{}
	}
	cfg.noIPv6 = true
	return cfg
}

// supports reports whether the kernel has the family of an address.
func (c *Config) supports(a netip.Addr) bool { return a.Is4() || !c.noIPv6 }

// sameFamily are the peers to which this node can have tunnels: a device's tunnels are of one family.
func (d *Driver) sameFamily(cfg Config) []Node {
	own := cmp.Or(d.opts.Underlay, cfg.Self.Underlay)
	other := func(p Node) bool { return p.Underlay.Is4() != own.Is4() }
	if !slices.ContainsFunc(cfg.Peers, other) {
		return cfg.Peers
	}
	var out []Node
	for _, p := range cfg.Peers {
		if other(p) {
			d.log.Error("no tunnel to a node that uses the other IP version; rejoin it with a matching --data-path-addr",
				"node", p.Hostname, "address", p.Underlay, "own", own)
			continue
		}
		out = append(out, p)
	}
	return out
}

// withoutIPv6 is dropIPv6 for a sandbox.
func (d *Driver) withoutIPv6(s Sandbox) Sandbox {
	if d.host.IPv6 {
		return s
	}
	s.Gateway6 = netip.Addr{}
	s.Legs = slices.Clone(s.Legs)
	for i := range s.Legs {
		s.Legs[i].Addr6 = netip.Prefix{}
	}
	return s
}

// setUp6 is the IPv6 part of setUp.
func (m *mesh) setUp6(dev int) error {
	if !m.cfg.MeshPool6.IsValid() {
		return nil
	}
	if err := m.settings.Forward6(); err != nil {
		return err
	}
	err := m.host.NS.Sysctl(map[string]string{
		"ipv6/conf/" + ident.MeshDevice + "/disable_ipv6": "0", // a host that uses no IPv6 of its own still carries its containers'
		"ipv6/conf/" + ident.MeshDevice + "/accept_ra":    "0",
	})
	if err != nil {
		return err
	}
	own := ident.Single(ident.NodeAddr6(m.cfg.MeshPool6, m.cfg.Self.Index))
	if err := m.host.Conn.Do([]link.Message{link.AddAddr(dev, own)}); err != nil {
		return fmt.Errorf("set the node's mesh address %s: %w", own, err)
	}
	if err := m.host.Conn.Do([]link.Message{link.AddLoopback(dev)}, unix.EEXIST); err != nil {
		return fmt.Errorf("set the route of ::1 through the mesh: %w", err)
	}
	return nil
}

// addPeers6 adds the IPv6 part of addPeers. Next hops are link-local, so that the kernel does not look for a route to them.
func (m *mesh) addPeers6(rules map[link.RuleKey]link.Rule) {
	pool, dev := m.cfg.MeshPool6, m.device
	if !pool.IsValid() {
		return
	}
	own := ident.NodeAddr6(pool, m.cfg.Self.Index)
	for _, p := range m.cfg.Peers {
		via := ident.NodeVia(p.Index, true)
		m.written.neighs.count(link.NeighKey{Dev: dev, IP: via}, ident.NodeMAC(ident.MeshVNI, p.Index), countIn)
		m.written.routes.count(link.RouteKey{Dst: ident.NodeBlock6(pool, p.Index)}, link.Route{Dev: dev, Via: via, Src: own}, countIn)
		m.written.routes.count(link.RouteKey{Dst: ident.Anywhere6, Table: ident.TableBase + p.Index}, link.Route{Dev: dev, Via: via}, countIn)
	}
	for k, r := range maps.Clone(rules) {
		k.V6 = true
		rules[k] = r
	}
}
