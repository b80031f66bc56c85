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
	"skein/runtime/immutable"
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

	device  int
	mtu     int
	written *meshRoutes // nil: unknown, and ports is out of date too
	ports   *portBalancer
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

// meshRoutes are the kernel entries that lead to other nodes.
type meshRoutes struct {
	*forwarding
	rules   map[link.RuleKey]link.Rule
	peers   map[uint32]bool // nil before the first count
	ways    uint64          // their version then
	counted immutable.Map[string, *Backend]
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
	// targets may be reached through the mesh. One stays as long as its gateway endpoint, since a packet may be under way to a backend that
	// has just been taken out.
	targets map[string]netip.Addr
}

// deals reports whether a new flow to an address of this node would go to a backend.
func (t *meshTable) deals(protocol byte, to netip.AddrPort) bool {
	port := nft.PortKey(protocol, to.Port())
	return t.Set("pubs").Has(port) && (!t.Set("bound").Has(port) || t.Set("bound_at").Has(nft.TargetKey(to.Addr(), protocol, to.Port())))
}

// forget makes the next apply read the kernel.
func (m *mesh) forget() { m.written = nil }

func (m *mesh) apply(changed scope) error {
	if changed >= nodesChanged || m.written == nil {
		m.forget()
		if err := m.setUp(); err != nil {
			return fmt.Errorf("mesh: %w", err)
		}
		changed = kernelUnknown
	}
	err := m.applyPeers() // first the ways to backends, then who is sent there
	if err == nil {
		err = m.applyTables(changed)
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
	conn := m.host.Conn
	if m.written == nil {
		kernel, err := readForwarding(conn, m.device)
		if err != nil {
			return err
		}
		rules, err := conn.Rules(ownRule)
		if err != nil {
			return err
		}
		m.written = &meshRoutes{forwarding: kernel, rules: rules}
	}
	var ruleChanges []link.Message
	if before := m.written; before.peers == nil || before.ways != m.underlay.ways.version {
		before.countAllOut()
		m.written = &meshRoutes{forwarding: before.forwarding, rules: commonRules(), peers: map[uint32]bool{}, ways: m.underlay.ways.version}
		m.addPeers()
		ruleChanges = link.Diff(m.written.rules, before.rules, link.SetRule, link.DelRule)
	}
	countChanges(m.written.counted, m.cfg.Mesh.Backends, m.countFurther)
	m.written.counted = m.cfg.Mesh.Backends
	if err := errors.Join(m.written.write(conn), conn.Do(ruleChanges, unix.EEXIST, unix.ENOENT)); err != nil {
		return fmt.Errorf("write routes to peers: %w", err)
	}
	return nil
}

// addPeers counts in the entries and rules of all peers.
func (m *mesh) addPeers() {
	own, rules := ident.NodeAddr(m.cfg.MeshPool, m.cfg.Self.Index), m.written.rules
	for _, p := range m.cfg.Peers {
		m.written.peers[p.Index] = true
		via, mac := ident.NodeAddr(m.cfg.MeshPool, p.Index), ident.NodeMAC(ident.MeshVNI, p.Index)
		m.written.neighs.count(link.NeighKey{Dev: m.device, IP: via}, mac, countIn)
		m.written.fdb.count(link.FDBKey{Dev: m.device, MAC: mac}, m.underlay.ways.to(p, false), countIn)
		m.written.routes.count(link.RouteKey{Dst: ident.NodeBlock(m.cfg.MeshPool, p.Index)}, link.Route{Dev: m.device, Via: via, Src: own}, countIn)
		m.written.routes.count(link.RouteKey{Dst: netip.PrefixFrom(netip.IPv4Unspecified(), 0), Table: ident.TableBase + p.Index}, link.Route{Dev: m.device, Via: via}, countIn)
		addPeerRule(rules, p.Index)
	}
	m.addPeers6(rules)
}

// countFurther counts the routes to another node's backend that is not in the block of its node, because that was full.
func (m *mesh) countFurther(b *Backend, delta int) {
	needed := b.mayHaveFlows() || len(b.RoutePorts) > 0
	if !needed || !m.written.peers[b.Node] {
		return
	}
	pool, pool6, self := m.cfg.MeshPool, m.cfg.MeshPool6, m.cfg.Self.Index
	if b.Addr4.IsValid() && !ident.NodeBlock(pool, b.Node).Contains(b.Addr4) {
		route := link.Route{Dev: m.device, Via: ident.NodeAddr(pool, b.Node), Src: ident.NodeAddr(pool, self)}
		m.written.routes.count(link.RouteKey{Dst: ident.Single(b.Addr4)}, route, delta)
	}
	if b.Addr6.IsValid() && pool6.IsValid() && !ident.NodeBlock6(pool6, b.Node).Contains(b.Addr6) {
		route := link.Route{Dev: m.device, Via: ident.NodeVia(b.Node, true), Src: ident.NodeAddr6(pool6, self)}
		m.written.routes.count(link.RouteKey{Dst: ident.Single(b.Addr6)}, route, delta)
	}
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
func (m *mesh) applyTables(changed scope) error {
	full := changed == kernelUnknown
	if full {
		if err := m.load(); err != nil {
			return err
		}
	}
	if err := m.fillPorts(full); err != nil {
		return err
	}
	if changed > recordsChanged {
		m.fillNodes()
	}
	if m.ports.targetsChanged {
		m.fillGateways()
	}
	if err := m.sync(full); err != nil {
		return err
	}
	return m.endFlows(full)
}

// fillPorts fills what follows from published ports. With full it counts all records anew. After an error the tables' ports are as before.
func (m *mesh) fillPorts(full bool) error {
	ports := m.ports
	if full {
		ports = newPortBalancer(m.cfg)
		maps.Copy(ports.unsettled, m.held.servedPorts(m.tables[0]))
	}
	ports.follow(m.cfg.Mesh)
	for key := range m.held.ports { // they may be free by now
		ports.unsettled[key] = true
	}
	if err := m.held.update(ports.unsettled, ports.claims); err != nil {
		return err
	}
	for _, t := range m.tables {
		if full && t != nil {
			ports.adopt(t.Table)
		}
	}
	ports.settle(m.refuses)
	m.ports = ports
	return nil
}

// refuses reports whether this node cannot serve a port.
func (m *mesh) refuses(c portClaim) bool {
	if proto, ok := host.Protocol(c.Protocol); !ok || proto == unix.IPPROTO_SCTP && !m.host.SCTP() {
		m.log.Error("published port not served: this node's kernel does not support the protocol", "port", c.Published, "protocol", c.Protocol)
		return true
	}
	_, held := m.held.ports[c.key()]
	return held && c.task == nil
}

// fillNodes fills what follows from the nodes.
func (m *mesh) fillNodes() {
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

// holder finds the service that is published on the port of all addresses.
func (m *mesh) holder(proto string, port uint16) (string, bool) {
	number, _ := host.Protocol(proto)
	claims := m.ports.claims[nft.PortKey(number, port)]
	if len(claims) == 0 {
		return "", false
	}
	return "service " + slices.MinFunc(claims, compareClaims).service, true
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
	m.ports = newPortBalancer(m.cfg)
	m.held.forget()
	m.forget()
	return err
}
