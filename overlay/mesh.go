package overlay

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
)

// mesh programs the routing mesh in the node's own namespace.
type mesh struct {
	cfg      *Config
	host     *host.Host
	underlay *underlay
	settings *host.Settings
	flows    *host.PortFlows
	bridges  bridgePorts
	log      *slog.Logger

	device int
	mtu    int
	peerEntries
	// tables are skein_mesh by family, 0 IPv4 and 1 IPv6; nil: not looked at yet, or no IPv6.
	tables [2]*meshTable
	ends   endings
	// gateways are the addresses of local gateway endpoints by the tag of their sandbox.
	gateways map[string]gateway
	former   formerGateways
	// gone are the former gateway addresses whose flows from this node's published ports are still to be ended.
	gone []netip.Addr
	held heldPorts
}

// peerEntries are the kernel entries that lead to other nodes, as last written; nil maps are unknown.
type peerEntries struct {
	routes map[link.RouteKey]link.Route
	neighs map[link.NeighKey]link.MAC
	fdb    map[link.FDBKey]netip.Addr
	rules  map[link.RuleKey]link.Rule
}

// bridgePorts is what the mesh needs to know of single-host networks, which publish ports on the same node.
type bridgePorts interface {
	Published() []host.PortUse
	Stale(nft.Flow) bool
}

// meshTable is skein_mesh of one family.
type meshTable struct {
	*nft.Table
	params nft.MeshParams
	dealer *dealer
	// targets may be reached through the mesh. One stays as long as its gateway endpoint, since a packet may be under way to a backend that
	// has just been taken out.
	targets map[string]netip.Addr
}

// deals reports whether a new flow to an address of this node would go to a backend.
func (t *meshTable) deals(protocol byte, to netip.AddrPort) bool {
	port := nft.PortKey(protocol, to.Port())
	return t.Set("pubs").Has(port) && (!t.Set("bound").Has(port) || t.Set("bound_at").Has(nft.TargetKey(to.Addr(), protocol, to.Port())))
}

func (m *mesh) forget() { m.peerEntries = peerEntries{} }

func (m *mesh) apply(full, peersChanged bool) error {
	if full || m.device == 0 || peersChanged {
		m.forget()
		if err := m.setUp(); err != nil {
			return fmt.Errorf("mesh: %w", err)
		}
		full = true
	}
	err := m.applyPeers() // first the ways to backends, then who is sent there
	if err == nil {
		err = m.applyTables(full)
	}
	if err != nil {
		m.forget()
		return fmt.Errorf("mesh: %w", err)
	}
	return nil
}

// setUp makes what depends on this node alone.
func (m *mesh) setUp() error {
	if err := m.settings.Forward4(); err != nil {
		return err
	}
	if err := m.settings.RelaxReversePath(); err != nil {
		return err
	}
	dev, mtu, err := m.underlay.ensureVXLAN(m.host.Conn, ident.MeshDevice, &Network{VNI: ident.MeshVNI, MTU: m.cfg.Mesh.MTU})
	if err != nil {
		return err
	}
	m.device, m.mtu = dev, mtu
	own := ident.Single(ident.NodeAddr(m.cfg.MeshPool, m.cfg.Self.Index))
	if err := m.host.Conn.Do([]link.Message{link.AddAddr(dev, own)}); err != nil {
		return fmt.Errorf("set the node's mesh address %s: %w", own, err)
	}
	if err := m.setUp6(dev); err != nil {
		return err
	}
	return m.host.NS.Sysctl(map[string]string{
		"ipv4/conf/" + ident.MeshDevice + "/rp_filter":      "0",
		"ipv4/conf/" + ident.MeshDevice + "/route_localnet": "1", // localhost:port on this node; table skein_mesh guards it
		"ipv4/conf/" + ident.MeshDevice + "/send_redirects": "0",
	})
}

// applyPeers writes where the other nodes' blocks are and how answers find the entry node.
func (m *mesh) applyPeers() error {
	own := ident.NodeAddr(m.cfg.MeshPool, m.cfg.Self.Index)
	routes := map[link.RouteKey]link.Route{}
	neighs := map[link.NeighKey]link.MAC{}
	fdb := map[link.FDBKey]netip.Addr{}
	rules := commonRules()
	for _, p := range m.cfg.Peers {
		via, mac := ident.NodeAddr(m.cfg.MeshPool, p.Index), ident.NodeMAC(ident.MeshVNI, p.Index)
		neighs[link.NeighKey{Dev: m.device, IP: via}] = mac
		fdb[link.FDBKey{Dev: m.device, MAC: mac}] = m.underlay.ways.to(p, false)
		routes[link.RouteKey{Dst: ident.NodeBlock(m.cfg.MeshPool, p.Index)}] = link.Route{Dev: m.device, Via: via, Src: own}
		routes[link.RouteKey{Dst: netip.PrefixFrom(netip.IPv4Unspecified(), 0), Table: ident.TableBase + p.Index}] = link.Route{Dev: m.device, Via: via}
		addPeerRule(rules, p.Index)
	}
	m.addPeers6(routes, neighs, rules)
	m.addFurther(routes)
	if err := m.readPeers(); err != nil {
		return err
	}
	err := errors.Join(
		m.host.Conn.Do(link.Diff(fdb, m.fdb, link.SetFDB, link.DelFDB), unix.ENOENT),
		m.host.Conn.Do(link.Diff(neighs, m.neighs, link.SetNeigh, link.DelNeigh), unix.ENOENT),
		m.host.Conn.Do(link.Diff(routes, m.routes, link.SetRoute, link.DelRoute), unix.ESRCH),
		m.host.Conn.Do(link.Diff(rules, m.rules, link.SetRule, link.DelRule), unix.EEXIST, unix.ENOENT))
	if err != nil {
		return fmt.Errorf("write routes to peers: %w", err)
	}
	m.routes, m.neighs, m.fdb, m.rules = routes, neighs, fdb, rules
	return nil
}

// addFurther adds the ways to other nodes' backends that are not in the block of their node, because that was full.
func (m *mesh) addFurther(routes map[link.RouteKey]link.Route) {
	peers := make(map[uint32]bool, len(m.cfg.Peers))
	for _, p := range m.cfg.Peers {
		peers[p.Index] = true
	}
	pool, pool6, self := m.cfg.MeshPool, m.cfg.MeshPool6, m.cfg.Self.Index
	add := func(all []Backend) {
		for _, b := range all {
			if !peers[b.Node] {
				continue
			}
			if b.Addr4.IsValid() && !ident.NodeBlock(pool, b.Node).Contains(b.Addr4) {
				routes[link.RouteKey{Dst: ident.Single(b.Addr4)}] = link.Route{Dev: m.device, Via: ident.NodeAddr(pool, b.Node), Src: ident.NodeAddr(pool, self)}
			}
			if b.Addr6.IsValid() && pool6.IsValid() && !ident.NodeBlock6(pool6, b.Node).Contains(b.Addr6) {
				routes[link.RouteKey{Dst: ident.Single(b.Addr6)}] = link.Route{Dev: m.device, Via: ident.NodeVia(b.Node, true), Src: ident.NodeAddr6(pool6, self)}
			}
		}
	}
	for _, p := range m.cfg.Mesh.Ports {
		add(p.Backends)
	}
	add(m.cfg.Mesh.Leaving)
	add(m.cfg.Mesh.Lost)
	add(m.cfg.Mesh.targetBackends())
}

func (m *mesh) readPeers() (err error) {
	if m.routes != nil {
		return nil
	}
	if m.routes, err = m.host.Conn.Routes(); err != nil {
		return err
	}
	maps.DeleteFunc(m.routes, func(_ link.RouteKey, r link.Route) bool { return r.Dev != m.device })
	if m.neighs, err = m.host.Conn.Neighs(m.device); err != nil {
		return err
	}
	if m.fdb, err = m.host.Conn.FDB(m.device); err != nil {
		return err
	}
	m.rules, err = m.host.Conn.Rules(ownRule)
	return err
}

func (m *mesh) params(v6 bool) nft.MeshParams {
	self := m.cfg.Self.Index
	p := nft.MeshParams{Device: ident.MeshDevice, Tunnel: ident.TunnelDevice, Gateways: ident.GatewayPrefix + "*", DataPort: m.cfg.DataPort, MarkBase: ident.MarkBase, MarkMask: ident.MarkMask}
	if v6 {
		p.Node, p.Pool = ident.NodeAddr6(m.cfg.MeshPool6, self), ident.NodesPool6(m.cfg.MeshPool6)
	} else {
		p.Node, p.Pool = ident.NodeAddr(m.cfg.MeshPool, self), m.cfg.MeshPool.Masked()
	}
	return p
}

// load starts the tables from what an earlier driver left in the kernel.
func (m *mesh) load() error {
	for i, v6 := range []bool{false, true} {
		if v6 && !m.cfg.MeshPool6.IsValid() {
			if m.tables[i] != nil {
				m.tables[i] = nil
				return m.host.NFT.Delete(nft.IPv6, nft.MeshTableName)
			}
			continue
		}
		params := m.params(v6)
		if t := m.tables[i]; t != nil && t.params == params {
			continue
		}
		t := &meshTable{Table: nft.MeshTable(v6, params), params: params, targets: map[string]netip.Addr{}}
		if err := m.host.NFT.Load(t.Table); err != nil {
			return err
		}
		t.dealer = newDealer(t.Table, "pubs")
		for k := range t.Set("targets").All() {
			if a, ok := netip.AddrFromSlice([]byte(k[:params.Node.BitLen()/8])); ok {
				t.targets[k] = a
			}
		}
		m.tables[i] = t
	}
	return nil
}

// applyTables writes table skein_mesh.
func (m *mesh) applyTables(full bool) error {
	if err := m.load(); err != nil {
		return err
	}
	if err := m.held.update(m.cfg.Mesh.Ports, m.tables[0]); err != nil {
		return err
	}
	peerMark, peerZone := map[string]string{}, map[string]string{}
	nodes := [2]map[string]string{{}, {}}
	for _, p := range append([]Node{{Index: m.cfg.Self.Index, Underlay: m.underlay.addr()}}, m.cfg.Peers...) {
		nodes[ident.FamilyIndex(p.Underlay)][nft.AddrKey(p.Underlay)] = ""
		if p.Index != m.cfg.Self.Index {
			mac := ident.NodeMAC(ident.MeshVNI, p.Index)
			peerMark[string(mac[:])] = nft.MarkValue(ident.MarkBase + p.Index)
			peerZone[string(mac[:])] = nft.ZoneValue(uint16(p.Index))
		}
	}
	for _, a := range m.cfg.NodeAddrs {
		nodes[ident.FamilyIndex(a)][nft.AddrKey(a)] = ""
	}
	for i, t := range m.tables {
		if t == nil {
			continue
		}
		t.Set("peer_mark").Replace(peerMark)
		t.Set("peer_zone").Replace(peerZone)
		t.Set("nodes").Replace(nodes[i])
	}
	m.fillPorts()
	m.fillGateways()
	if err := m.sync(full); err != nil {
		return err
	}
	return m.endFlows()
}

// sync writes what changed of the tables.
func (m *mesh) sync(full bool) error {
	var errs []error
	for _, t := range m.tables {
		if t != nil {
			_, err := m.host.NFT.Sync(t.Table, full)
			errs = append(errs, err)
			m.flows.Note(t.Set("pubs"), t.Set("bound"), t.Set("bound_at"))
		}
	}
	return errors.Join(append(errs, m.endStale())...)
}

// fillPorts fills what follows from published ports.
func (m *mesh) fillPorts() {
	live := map[netip.Addr]bool{}
	for i, t := range m.tables {
		if t != nil {
			m.fillPortsOf(t, i == 1, live)
		}
	}
	m.ends.backends = live
}

// fillPortsOf does so for one family, and adds its backends to live.
func (m *mesh) fillPortsOf(t *meshTable, v6 bool, live map[netip.Addr]bool) {
	current := map[string]netip.Addr{}
	published := make(map[string]string, len(m.cfg.Mesh.Ports))
	want := make(map[string]share, len(m.cfg.Mesh.Ports))
	bound, boundAt := map[string]string{}, map[string]string{}
	near := m.cfg.neighbours()
	for _, p := range m.portsByPrecedence() {
		proto, ok := host.Protocol(p.Protocol)
		if !ok || proto == unix.IPPROTO_SCTP && !m.host.SCTP() {
			m.log.Error("published port not served: this node's kernel does not support the protocol", "port", p.Published, "protocol", p.Protocol)
			continue
		}
		key := nft.PortKey(proto, p.Published)
		if _, taken := published[key]; taken || p.Local && !m.hasBackendHere(p) {
			continue
		}
		published[key] = ""
		if p.Addrs != nil {
			bound[key] = ""
		}
		for _, a := range p.Addrs {
			if a.IsValid() && a.Is6() == v6 {
				boundAt[nft.TargetKey(a, proto, p.Published)] = ""
			}
		}
		var ready candidates
		for _, b := range p.Backends {
			a := pick(v6, b.Addr4, b.Addr6)
			if !a.IsValid() || p.Local && b.Node != m.cfg.Self.Index {
				continue
			}
			ready = ready.with(nft.AddrPort(a, p.Target), near[b.Node])
			live[a] = true
			if b.Node == m.cfg.Self.Index {
				current[nft.TargetKey(a, proto, p.Target)] = a
			}
		}
		for _, b := range p.Soon {
			if a := pick(v6, b.Addr4, b.Addr6); a.IsValid() && b.Node == m.cfg.Self.Index {
				current[nft.TargetKey(a, proto, p.Target)] = a
			}
		}
		if len(ready.backends) > 0 {
			want[key] = share{ready.backends, func(i int) string { return nft.MeshSlotKey(proto, p.Published, i) }}
		}
	}
	m.addTargets(current, v6)
	t.dealer.update(want)
	t.Set("published").Replace(published)
	t.Set("bound").Replace(bound)
	t.Set("bound_at").Replace(boundAt)
	for k, a := range t.targets { // see meshTable.targets
		if _, ok := current[k]; !ok && m.isLocalGateway(a) {
			current[k] = a
		}
	}
	t.targets = current
}

func (m *mesh) hasBackendHere(p PublishedPort) bool {
	return slices.ContainsFunc(p.Backends, func(b Backend) bool { return b.Node == m.cfg.Self.Index })
}

// portsByPrecedence puts ports of this node alone before the cluster's, so that they win. Those that somebody here had before are left out.
func (m *mesh) portsByPrecedence() []PublishedPort {
	ports := m.held.without(m.cfg.Mesh.Ports)
	slices.SortStableFunc(ports, func(a, b PublishedPort) int {
		switch {
		case a.Local == b.Local:
			return 0
		case a.Local:
			return -1
		}
		return 1
	})
	return ports
}

// holder finds the service that is published on the port of all addresses.
func (m *mesh) holder(proto string, port uint16) (string, bool) {
	want, _ := host.Protocol(proto)
	for _, p := range m.cfg.Mesh.Ports {
		if n, _ := host.Protocol(p.Protocol); n == want && p.Published == port && (!p.Local || m.hasBackendHere(p)) {
			return "service " + p.ServiceID, true
		}
	}
	return "", false
}

// remove deletes the mesh's devices, rules, routes and tables, including those of an earlier daemon.
func (m *mesh) remove() error {
	conn := m.host.Conn
	err := m.host.DeleteLinks(func(name string, _ link.Link) bool {
		return name == ident.MeshDevice || strings.HasPrefix(name, ident.GatewayPrefix)
	})
	rules, e := conn.Rules(ownRule)
	err = errors.Join(err, e, conn.Do(link.Diff(nil, rules, link.SetRule, link.DelRule)))
	routes, e := conn.Routes()
	err = errors.Join(err, e, conn.Do(link.Diff(nil, routes, link.SetRoute, link.DelRoute)))
	err = errors.Join(err, m.host.NFT.Delete(nft.IPv4, nft.MeshTableName))
	if m.host.IPv6 {
		err = errors.Join(err, m.host.NFT.Delete(nft.IPv6, nft.MeshTableName))
	}
	clear(m.gateways)
	m.device, m.tables = 0, [2]*meshTable{}
	m.held.forget()
	m.forget()
	return err
}
