package overlay

import (
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/containerd/errdefs"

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
func (n *networks) apply(nw *Network, changed scope) error {
	full := changed == kernelUnknown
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
	rebuild := changed >= nodesChanged || r.applied == nil || !sameSettings(*r.applied, *nw)
	if !rebuild && changed == recordsChanged && r.applied.Records == nw.Records {
		r.applied = nw
		return nil
	}
	if rebuild {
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
		r.forget()
		return fmt.Errorf("network %q: %w", nw.Name, err)
	}
	r.applied = nw
	return nil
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

// networkRoutes are a router's routes to VIPs and to the endpoints on other nodes. Routes of local endpoints belong to AddSandbox.
type networkRoutes struct {
	*forwarding
	counted Records
	peers   map[uint32]netip.Addr // where their packets go; nil before the first count
	ways    uint64                // the version of peers
}

// applyEntries writes where other nodes and their endpoints are.
func (n *networks) applyEntries(r *router, nw *Network) error {
	if r.routes == nil {
		kernel, err := readForwarding(r.conn, r.vx, ident.Loopback)
		if err != nil {
			return err
		}
		r.routes = &networkRoutes{forwarding: kernel}
	}
	w := r.routes
	if ways := n.underlay.ways; w.peers == nil || w.ways != ways.version {
		w.countAllOut()
		*w = networkRoutes{forwarding: w.forwarding, peers: map[uint32]netip.Addr{}, ways: ways.version}
		for _, p := range n.cfg.Peers {
			w.peers[p.Index] = ways.to(p, nw.Encrypted)
		}
	}
	countChanges(w.counted.Endpoints, nw.Endpoints, func(e *Endpoint, delta int) {
		peer, ok := w.peers[e.Node]
		if !ok { // here, or on a node that is not known yet
			return
		}
		mac := ident.NodeMAC(nw.VNI, e.Node)
		w.fdb.count(link.FDBKey{Dev: r.vx, MAC: mac}, peer, delta)
		for a := range validAddrs(e.Addr4, e.Addr6) {
			if n.cfg.supports(a) {
				via := ident.NodeVia(e.Node, a.Is6())
				w.neighs.count(link.NeighKey{Dev: r.vx, IP: via}, mac, delta)
				w.routes.count(link.RouteKey{Dst: ident.Single(a)}, link.Route{Dev: r.vx, Via: via}, delta)
			}
		}
	})
	countChanges(w.counted.Services, nw.Services, func(s *Service, delta int) {
		for vip := range s.vips() {
			if n.cfg.supports(vip) {
				w.routes.count(link.RouteKey{Dst: ident.Single(vip)}, link.Route{Dev: ident.Loopback, Local: true}, delta)
			}
		}
	})
	w.counted = nw.Records
	if err := w.write(r.conn); err != nil {
		return fmt.Errorf("write routes to other nodes: %w", err)
	}
	return nil
}

// applyVIPs writes who answers for which VIP.
func (n *networks) applyVIPs(r *router, nw *Network, full bool) error {
	if r.balancer == nil {
		if err := n.loadVIPs(r, nw); err != nil {
			return err
		}
	}
	r.balancer.follow(nw.Records)
	for _, f := range r.balancer.families {
		if _, err := r.nft.Sync(f.table, full); err != nil {
			return err
		}
	}
	return nil
}

// loadVIPs gives the router a new balancer, which starts from the slots as they are.
func (n *networks) loadVIPs(r *router, nw *Network) error {
	r.balancer = newVIPBalancer(n.cfg)
	gw, gw6 := routerAddrs(nw)
	for i, gw := range []netip.Addr{gw, gw6} {
		if !gw.IsValid() {
			continue
		}
		t := r.vips[i]
		if t == nil || t.gateway != gw {
			t = &vipTable{Table: nft.VIPTable(gw.Is6(), ident.OverlayPrefix+"*", gw), gateway: gw}
			if err := r.nft.Load(t.Table); err != nil {
				return err
			}
			r.vips[i] = t
		}
		r.balancer.adopt(t.Table)
	}
	return nil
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
