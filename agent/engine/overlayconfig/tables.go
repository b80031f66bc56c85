// Package overlayconfig translates between the managers' records and the overlay driver's types: endpoint tables into the driver's
// configuration, and the keys and host info that the driver knows into what a node reports.
//
// It applies nothing and asks nobody.
package overlayconfig

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"skein/agent"
	"skein/manager/api"
	"skein/overlay"
	"skein/overlay/crypt"
	"skein/overlay/dns"
)

// clusterConfig returns all of the config but the mesh and the networks. What cannot be read is left out, and named by the error.
func clusterConfig(t agent.Tables) (_ overlay.Config, bad error) {
	cfg := overlay.Config{DataPort: uint16(t.DataPort), Keys: map[uint32][]crypt.Key{}}
	if u := t.Mesh.Underlay; u != nil { // until then a former version may return, and would find its port taken by the kernel's device
		cfg.Encryption, cfg.PlainSites, cfg.KernelWireGuard = overlay.Encryption(u.Encryption), u.PlainSites, true
	}
	var err error
	if cfg.MeshPool, err = netip.ParsePrefix(t.MeshPool); err != nil {
		bad = fmt.Errorf("mesh pool %q: %w", t.MeshPool, err)
	}
	if t.MeshPool6 != "" {
		if cfg.MeshPool6, err = netip.ParsePrefix(t.MeshPool6); err != nil {
			bad = fmt.Errorf("IPv6 prefix %q of the mesh: %w", t.MeshPool6, err)
		}
	}
	nodes := map[uint32]*api.NodeEndpoint{}
	maps.Insert(nodes, t.Mesh.Nodes.All())
	for _, id := range slices.Sorted(maps.Keys(t.Networks)) { // while nothing is published, the mesh does not list them
		maps.Insert(nodes, t.Networks[id].Nodes.All())
	}
	for _, idx := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[idx]
		a, err := netip.ParseAddr(n.UnderlayAddr)
		if err != nil {
			bad = fmt.Errorf("node %s: address %q: %w", n.NodeId, n.UnderlayAddr, err)
			continue
		}
		for _, text := range n.Addrs {
			if a := Addr(text); a.IsValid() {
				cfg.NodeAddrs = append(cfg.NodeAddrs, a)
			}
		}
		if keys := cryptKeys(n.Keys); len(keys) > 0 {
			cfg.Keys[n.Index] = keys
		}
		encrypted := cfg.Encryption != overlay.EncryptionOff
		if encrypted && n.RelayAddr != "" {
			cfg.Relays = append(cfg.Relays, n.Index)
		}
		node := overlay.Node{Index: n.Index, Hostname: n.Hostname, Underlay: a, Site: n.Site}
		if n.Index == t.NodeIndex {
			if cfg.Self = node; encrypted {
				cfg.NodePort = uint16(n.InsidePort)
			}
		} else {
			cfg.Peers = append(cfg.Peers, node)
		}
	}
	return cfg, bad
}

// meshService is nil for a service that publishes no port on all nodes.
func meshService(id string, s *api.ServiceEndpoint) *overlay.MeshService {
	ports := publishedPorts(s.Ports, s.BoundPorts, false)
	if len(ports) == 0 {
		return nil
	}
	for i, p := range ports {
		ports[i].Delayed = p.Protocol == "tcp" && slices.Contains(s.Hold.GetPorts(), uint32(p.Target))
	}
	return &overlay.MeshService{ID: id, Ports: ports}
}

func backend(id string, e *api.TaskEndpoint) *overlay.Backend {
	b := &overlay.Backend{Endpoint: *endpoint(id, e), HostPorts: publishedPorts(e.HostPorts, e.BoundHostPorts, true), NoBoundPorts: e.NoBoundPorts}
	b.OwnTargets = publishedPorts(e.OwnTargets, nil, false)
	for _, port := range e.RoutePorts {
		b.RoutePorts = append(b.RoutePorts, uint16(port))
	}
	return b
}

func service(id string, s *api.ServiceEndpoint) *overlay.Service {
	var delayed []uint16
	for _, port := range s.Hold.GetPorts() {
		delayed = append(delayed, uint16(port))
	}
	return &overlay.Service{
		ID: id, Names: append([]string{s.Name}, s.Aliases...), VIP4: Addr(s.Vip4), VIP6: Addr(s.Vip6), DNSRR: s.Dnsrr,
		Ports: namedPorts(s.Ports), SingleReplica: s.SingleReplica, VIPOnly: s.VipOnly, Stack: s.Stack, DelayedPorts: delayed,
	}
}

func endpoint(id string, e *api.TaskEndpoint) *overlay.Endpoint {
	return &overlay.Endpoint{
		ID: id, ServiceID: e.ServiceId, Node: e.NodeIndex, Addr4: Addr(e.Addr4), Addr6: Addr(e.Addr6), State: overlay.EndpointState(e.State), Names: e.Names,
		AwaitsListener: e.AwaitsListener,
	}
}

// publishedPorts are the ports of one mode. An address that cannot be read matches nothing.
func publishedPorts(open []*api.PortConfig, bound []*api.BoundPort, host bool) (list []overlay.PublishedPort) {
	add := func(p *api.PortConfig, addrs []netip.Addr) {
		if p.GetPublished() != 0 && (host || p.Mode != "host") {
			list = append(list, overlay.PublishedPort{Protocol: p.Protocol, Published: uint16(p.Published), Target: uint16(p.Target), Addrs: addrs})
		}
	}
	for _, p := range open {
		add(p, nil)
	}
	for _, b := range bound {
		addrs := []netip.Addr{}
		for _, text := range b.Addrs {
			addrs = append(addrs, Addr(text))
		}
		add(b.Port, addrs)
	}
	return list
}

// minIPv6MTU is the least with which the kernel lets a device have IPv6.
const minIPv6MTU = 1280

// linkMTU is the MTU of devices for a wish; 0 is none.
func linkMTU(wish int) int {
	if wish == 0 {
		return 0
	}
	return max(wish, minIPv6MTU)
}

// networkSettings returns a network without its services and endpoints.
func networkSettings(rec *api.NetworkRecord) (overlay.Network, error) {
	if rec == nil {
		return overlay.Network{}, fmt.Errorf("the table carries no network record")
	}
	n := overlay.Network{ID: rec.Id, Name: rec.Name, VNI: rec.Vni, MTU: linkMTU(rec.EffectiveMTU()), Internal: rec.Internal, Encrypted: rec.Encrypted}
	var err error
	if n.Subnet4, err = netip.ParsePrefix(rec.Subnet4); err != nil {
		return n, fmt.Errorf("network %s: subnet %q: %w", rec.Name, rec.Subnet4, err)
	}
	if rec.Subnet6 != "" {
		if n.Subnet6, err = netip.ParsePrefix(rec.Subnet6); err != nil {
			return n, fmt.Errorf("network %s: subnet %q: %w", rec.Name, rec.Subnet6, err)
		}
	}
	if err := networkRanges(rec, &n); err != nil {
		return n, fmt.Errorf("network %s: %w", rec.Name, err)
	}
	return n, nil
}

// Addr reads a plain address of a record; what is none is the zero Addr, which the overlay takes as "has none".
func Addr(s string) netip.Addr {
	a, _ := netip.ParseAddr(s)
	return a
}

// namedPorts are those that can be asked for by name.
func namedPorts(ports []*api.PortConfig) []dns.Port {
	var out []dns.Port
	for _, p := range ports {
		if p.Name != "" {
			out = append(out, dns.Port{Name: p.Name, Protocol: p.Protocol, Number: uint16(p.Target)})
		}
	}
	return out
}

// cryptKeys reads another node's keys. One that makes no sense is left out: nothing is sent to it then.
func cryptKeys(in []*api.CryptKey) []crypt.Key {
	var out []crypt.Key
	for _, k := range in {
		if k.Slot < crypt.Slots && len(k.PublicKey) == 32 && k.Port > 0 && k.Port <= 65535 {
			out = append(out, crypt.Key{Slot: uint8(k.Slot), Public: [32]byte(k.PublicKey), Port: uint16(k.Port)})
		}
	}
	return out
}

// networkRanges reads what a network's record says of ranges beside its subnets.
func networkRanges(rec *api.NetworkRecord, n *overlay.Network) error {
	for i, r := range rec.Ranges {
		if i == 0 {
			n.Router4, n.Router6 = Addr(r.Gateway4), Addr(r.Gateway6)
			continue
		}
		for _, text := range []string{r.Subnet4, r.Subnet6} {
			if text == "" {
				continue
			}
			p, err := netip.ParsePrefix(text)
			if err != nil {
				return fmt.Errorf("subnet %q: %w", text, err)
			}
			n.More = append(n.More, p)
		}
	}
	return nil
}
