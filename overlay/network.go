package overlay

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/netns"
	"skein/overlay/nft"
)

// networks programs the overlay networks that have an endpoint on this node.
type networks struct {
	cfg        *Config
	underlay   *underlay
	encryption *encryption
	dir        netns.Dir
	log        *slog.Logger

	routers map[string]*router // by network id
}

// apply writes one network to the kernel.
func (n *networks) apply(nw *Network, full, peersChanged bool) error {
	r := n.routers[nw.ID]
	if r != nil && full { // somebody may have removed the namespace file
		cur, err := link.OpenNS(r.file)
		if err != nil || !cur.Same(r.ns) {
			r.close()
			delete(n.routers, nw.ID)
			r = nil
		}
		if err == nil {
			cur.Close()
		}
	}
	if r == nil {
		var err error
		if r, err = openRouter(n.dir.Router(nw.ID), true); err != nil {
			return fmt.Errorf("network %q: router: %w", nw.Name, err)
		}
		n.routers[nw.ID] = r
		full = true
	}
	if !full && r.applied != nil && !peersChanged && r.ways == n.underlay.ways.version && sameNetwork(r.applied, nw) {
		return nil
	}
	if full || r.applied == nil || r.applied.MTU != nw.MTU || r.applied.VNI != nw.VNI || r.applied.Subnet6 != nw.Subnet6 || peersChanged {
		r.forget()
		if err := n.setUpRouter(r, nw); err != nil {
			return fmt.Errorf("network %q: router: %w", nw.Name, err)
		}
	}
	if err := n.applyEntries(r, nw); err != nil {
		r.forget()
		return fmt.Errorf("network %q: %w", nw.Name, err)
	}
	if err := n.applyVIPs(r, nw, full); err != nil {
		r.forget()
		return fmt.Errorf("network %q: %w", nw.Name, err)
	}
	if err := r.endNetworkFlows(nw); err != nil {
		return fmt.Errorf("network %q: %w", nw.Name, err)
	}
	r.applied, r.ways = nw, n.underlay.ways.version
	return nil
}

// sameNetwork compares all that is written into the kernel or answered by DNS.
func sameNetwork(a, b *Network) bool {
	return a.ID == b.ID && a.Name == b.Name && a.VNI == b.VNI && a.Subnet4 == b.Subnet4 && a.Subnet6 == b.Subnet6 && a.MTU == b.MTU && a.Encrypted == b.Encrypted &&
		slices.Equal(a.More, b.More) && a.Router4 == b.Router4 && a.Router6 == b.Router6 &&
		slices.EqualFunc(a.Services, b.Services, sameService) &&
		slices.EqualFunc(a.Endpoints, b.Endpoints, func(a, b Endpoint) bool {
			return a.ID == b.ID && a.ServiceID == b.ServiceID && a.Node == b.Node && a.Addr4 == b.Addr4 && a.Addr6 == b.Addr6 &&
				a.State == b.State && slices.Equal(a.Names, b.Names)
		})
}

func sameService(a, b Service) bool {
	sameIdentity := a.ID == b.ID && a.Stack == b.Stack && slices.Equal(a.Names, b.Names)
	sameAddresses := a.VIP4 == b.VIP4 && a.VIP6 == b.VIP6 && slices.Equal(a.Ports, b.Ports)
	sameBalancing := a.DNSRR == b.DNSRR && a.SingleReplica == b.SingleReplica
	return sameIdentity && sameAddresses && sameBalancing
}

// setUpRouter makes what does not change with endpoints: settings, the VXLAN device, the router's own address.
func (n *networks) setUpRouter(r *router, nw *Network) error {
	err := r.ns.Sysctl(map[string]string{
		"ipv4/ip_forward":                    "1",
		"ipv4/conf/all/rp_filter":            "0",
		"ipv4/conf/default/rp_filter":        "1", // endpoints: a container sends from its own address only
		"ipv4/conf/all/send_redirects":       "0",
		"ipv4/conf/default/send_redirects":   "0",
		"ipv4/conf/default/proxy_arp":        "1", // containers believe that their subnet is one link
		"ipv6/conf/all/forwarding?":          "1",
		"ipv6/conf/default/accept_ra?":       "0",
		"netfilter/nf_conntrack_tcp_loose?":  "1",
		"ipv4/conf/default/accept_redirects": "0",
	})
	if err != nil {
		return err
	}
	if nw.Encrypted && n.encryption.err != nil {
		return n.encryption.err
	}
	vx, mtu, err := n.underlay.ensureVXLAN(r.conn, ident.VXLANDevice, nw)
	if err != nil {
		return err
	}
	r.vx, r.mtu = vx, mtu
	// Endpoints begin with the setting that they need, because changing it for each is costly.
	ipv6 := map[string]string{"ipv6/conf/default/disable_ipv6?": "1"}
	if nw.Subnet6.IsValid() {
		ipv6 = map[string]string{"ipv6/conf/default/disable_ipv6?": "0", "ipv6/conf/" + ident.VXLANDevice + "/disable_ipv6?": "0"}
	}
	if err := r.ns.Sysctl(ipv6); err != nil {
		return err
	}
	gw, gw6 := routerAddrs(nw)
	msgs := []link.Message{link.Up(ident.Loopback), link.AddAddr(ident.Loopback, ident.Single(gw))}
	if gw6.IsValid() {
		msgs = append(msgs, link.AddAddr(ident.Loopback, ident.Single(gw6)))
	}
	if err := r.conn.Do(msgs); err != nil {
		return fmt.Errorf("set router address: %w", err)
	}
	return nil
}

// routerAddrs are the router's addresses, the same on every node.
func routerAddrs(nw *Network) (v4, v6 netip.Addr) {
	v4 = nw.Subnet4.Masked().Addr().Next()
	if nw.Subnet6.IsValid() {
		v6 = nw.Subnet6.Masked().Addr().Next()
	}
	if nw.Router4.IsValid() {
		v4 = nw.Router4
	}
	if nw.Router6.IsValid() {
		v6 = nw.Router6
	}
	return v4, v6
}

// applyEntries writes where other nodes and their endpoints are.
func (n *networks) applyEntries(r *router, nw *Network) error {
	routes := make(map[link.RouteKey]link.Route, 2*(len(nw.Endpoints)+len(nw.Services)))
	neighs := map[link.NeighKey]link.MAC{}
	fdb := map[link.FDBKey]netip.Addr{}
	nodes := make(map[uint32]netip.Addr, len(n.cfg.Peers))
	for _, p := range n.cfg.Peers {
		nodes[p.Index] = n.underlay.ways.to(p, nw.Encrypted)
	}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		under, ok := nodes[e.Node]
		if !ok { // here, or on a node that is not known yet
			continue
		}
		mac := ident.NodeMAC(nw.VNI, e.Node)
		fdb[link.FDBKey{Dev: r.vx, MAC: mac}] = under
		for _, a := range []netip.Addr{e.Addr4, e.Addr6} {
			if a.IsValid() {
				via := ident.NodeVia(e.Node, a.Is6())
				neighs[link.NeighKey{Dev: r.vx, IP: via}] = mac
				routes[link.RouteKey{Dst: ident.Single(a)}] = link.Route{Dev: r.vx, Via: via}
			}
		}
	}
	for _, s := range nw.Services {
		for _, a := range []netip.Addr{s.VIP4, s.VIP6} {
			if a.IsValid() && !s.DNSRR {
				routes[link.RouteKey{Dst: ident.Single(a)}] = link.Route{Dev: ident.Loopback, Local: true}
			}
		}
	}
	if err := r.readEntries(); err != nil {
		return err
	}
	err := errors.Join(
		r.conn.Do(link.Diff(fdb, r.fdb, link.SetFDB, link.DelFDB), unix.ENOENT),
		r.conn.Do(link.Diff(neighs, r.neighs, link.SetNeigh, link.DelNeigh), unix.ENOENT),
		r.conn.Do(link.Diff(routes, r.routes, link.SetRoute, link.DelRoute), unix.ESRCH))
	if err != nil {
		return fmt.Errorf("write routes to other nodes: %w", err)
	}
	r.routes, r.neighs, r.fdb = routes, neighs, fdb
	return nil
}

// readEntries reads from the kernel what is not remembered. Routes of local endpoints belong to AddSandbox.
func (r *router) readEntries() (err error) {
	if r.routes != nil {
		return nil
	}
	if r.routes, err = r.conn.Routes(); err != nil {
		return err
	}
	maps.DeleteFunc(r.routes, func(_ link.RouteKey, v link.Route) bool { return v.Dev != r.vx && v.Dev != ident.Loopback })
	if r.neighs, err = r.conn.Neighs(r.vx); err != nil {
		return err
	}
	r.fdb, err = r.conn.FDB(r.vx)
	return err
}

// applyVIPs writes who answers for which VIP.
func (n *networks) applyVIPs(r *router, nw *Network, full bool) error {
	gw, gw6 := routerAddrs(nw)
	for i, gw := range []netip.Addr{gw, gw6} {
		if !gw.IsValid() {
			continue
		}
		t := r.vips[i]
		if t == nil || t.gateway != gw {
			t = &vipTable{Table: nft.VIPTable(gw.Is6(), ident.OverlayPrefix+"*", gw), gateway: gw}
			t.dealer = newDealer(t.Table, "vips")
			if err := r.nft.Load(t.Table); err != nil {
				return err
			}
			r.vips[i] = t
		}
		n.fillVIPs(t, nw, gw.Is6())
		if _, err := r.nft.Sync(t.Table, full); err != nil {
			return err
		}
	}
	return nil
}

func (n *networks) fillVIPs(t *vipTable, nw *Network, v6 bool) {
	ready, near := make(map[string]candidates, len(nw.Services)), n.cfg.neighbours()
	unready := unreadyReplicas(nw)
	self := map[string]string{}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		a := pick(v6, e.Addr4, e.Addr6)
		if !a.IsValid() {
			continue
		}
		if e.State == Ready && e.ServiceID != "" || unready[e.ServiceID] == e {
			ready[e.ServiceID] = ready[e.ServiceID].with(nft.AddrKey(a), near[e.Node])
		}
		if e.Node == n.cfg.Self.Index {
			self[nft.SelfKey(a)] = ""
		}
	}
	want := make(map[string]share, len(nw.Services))
	for _, s := range nw.Services {
		vip := pick(v6, s.VIP4, s.VIP6)
		if !s.DNSRR && vip.IsValid() && len(ready[s.ID].backends) > 0 {
			want[nft.AddrKey(vip)] = share{ready[s.ID].backends, func(i int) string { return nft.VIPSlotKey(vip, i) }}
		}
	}
	t.dealer.update(want)
	t.Set("self").Replace(self)
}

func pick(v6 bool, a4, a6 netip.Addr) netip.Addr {
	if v6 {
		return a6
	}
	return a4
}

// endpointSpec describes a sandbox's endpoint on an overlay network.
func (n *networks) endpointSpec(s Sandbox, l Leg) (endpoint.Spec, error) {
	r := n.routers[l.NetworkID]
	if r == nil {
		return endpoint.Spec{}, fmt.Errorf("network %s is not set up on this node yet: its table has not arrived or failed: %w", l.NetworkID, errdefs.ErrUnavailable)
	}
	mac, name := ident.EndpointMAC(ident.OverlayEndpoint, l.Addr4.Addr()), ident.OverlayPrefix+ident.Tag(s.ID)
	return endpoint.Spec{Outer: r.conn, OuterName: name, MAC: mac, MTU: r.mtu, IPv6: l.Addr6.IsValid(),
		// Per device: new namespaces have no default for neighbour settings; the others are the namespace's defaults, which a check must see.
		Conf4: map[link.Conf4]uint32{link.ProxyARP: 1, link.RPFilter: 1}, NoProxyDelay: true,
		Inner: func(dev int) []link.Message {
			msgs := append([]link.Message{link.AddAddr(dev, l.Addr4)}, n.rangeRoutes(l, dev)...)
			if l.Addr6.IsValid() {
				msgs = append(msgs, link.AddAddr(dev, ident.Single(l.Addr6.Addr())), link.SetNeigh(link.NeighKey{Dev: dev, IP: ident.RouterVia6}, ident.OuterMAC),
					link.SetRoute(link.RouteKey{Dst: l.Addr6.Masked()}, link.Route{Dev: dev, Via: ident.RouterVia6}))
			}
			return msgs
		},
		Attach: func(dev int) error {
			var msgs []link.Message
			for _, a := range []netip.Addr{l.Addr4.Addr(), l.Addr6.Addr()} {
				if a.IsValid() {
					msgs = append(msgs, link.SetNeigh(link.NeighKey{Dev: dev, IP: a}, mac), link.SetRoute(link.RouteKey{Dst: ident.Single(a)}, link.Route{Dev: dev}))
				}
			}
			return r.conn.Do(msgs)
		}}, nil
}
