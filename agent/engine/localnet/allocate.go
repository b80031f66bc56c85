package localnet

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/netip"
	"slices"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/overlay"
	"skein/runtime/errkind"
)

// Allocate reserves addresses and ports for a container that starts, and returns its sandbox and the settings of its endpoints. What it has
// reserved when it fails is for the caller to Release.
func (n *Networks) Allocate(r record.Container) (overlay.Sandbox, map[string]*network.EndpointSettings, error) {
	sb := overlay.Sandbox{ID: r.ID, SearchDNS: r.HostConfig.DNSSearch}
	nets := map[string]*network.EndpointSettings{}
	for _, d := range r.HostConfig.DNS {
		sb.Upstreams = append(sb.Upstreams, netip.AddrPortFrom(d, 53))
	}
	for _, name := range n.deviceOrder(r) {
		s := *r.Networks[name]
		l, err := n.Find(s.NetworkID)
		if err != nil {
			return sb, nil, err
		}
		if l.Driver == DriverNull {
			nets[name] = &s
			continue
		}
		ep, settings, err := n.allocateEndpoint(r, s)
		if err != nil {
			return sb, nil, err
		}
		sb.DNS = sb.DNS || len(ep.Names) > 0
		sb.Bridges, nets[name] = append(sb.Bridges, ep), settings
	}
	if err := n.publish(r, &sb, nil); err != nil {
		return sb, nil, err
	}
	sb.DNS = sb.DNS || len(sb.Bridges) > 0 && needsForwarder(r)
	return sb, nets, nil
}

// Reallocate returns the sandbox of a running container on other networks, and the settings of the endpoints that are new. Endpoints that old has
// stay as they are, new ones come after them.
func (n *Networks) Reallocate(old overlay.Sandbox, r record.Container) (overlay.Sandbox, map[string]*network.EndpointSettings, error) {
	sb := old
	sb.Bridges = nil // DNS stays once it is there: processes remember the resolver
	for _, ep := range old.Bridges {
		if slices.ContainsFunc(slices.Collect(maps.Values(r.Networks)), func(s *network.EndpointSettings) bool { return s.NetworkID == ep.BridgeID }) {
			sb.Bridges = append(sb.Bridges, ep)
		}
	}
	nets := map[string]*network.EndpointSettings{}
	for _, name := range slices.Sorted(maps.Keys(r.Networks)) {
		s := *r.Networks[name]
		if endpointOn(sb, s.NetworkID) >= 0 {
			continue
		}
		ep, settings, err := n.allocateEndpoint(r, s)
		if err != nil {
			return sb, nets, err
		}
		sb.Bridges, nets[name] = append(sb.Bridges, ep), settings
	}
	for _, ep := range sb.Bridges {
		sb.DNS = sb.DNS || len(ep.Names) > 0
	}
	return sb, nets, n.publish(r, &sb, portsOf(old))
}

// endpointOn returns the index of a sandbox's endpoint on a network, -1 if it has none.
func endpointOn(sb overlay.Sandbox, networkID string) int {
	return slices.IndexFunc(sb.Bridges, func(b overlay.BridgeLeg) bool { return b.BridgeID == networkID })
}

// Adopt reserves what a container has since an earlier daemon.
func (n *Networks) Adopt(r record.Container) {
	if r.State.Clean {
		return
	}
	for _, ep := range r.Sandbox.Bridges {
		for _, p := range ep.Ports {
			if p.Published != 0 {
				n.ports.reserve(portKey{p.Protocol, p.Published}, p.HostIP, r.ID)
			}
		}
		if l, err := n.Find(ep.BridgeID); err == nil {
			if err := n.retake(l, r.ID, ep.Addr4.Addr(), ep.Addr6.Addr()); err != nil {
				n.cfg.Log.Error("reserve a container's address", "container", r.Name, "err", err)
			}
		}
	}
}

// Release frees all addresses and ports of a container. Idempotent.
func (n *Networks) Release(containerID string) {
	n.ports.retain(containerID, nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leave(containerID, func(heldAddress) bool { return true })
}

// Leave frees the addresses that a container has on a network.
func (n *Networks) Leave(networkID, containerID string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leave(containerID, func(h heldAddress) bool { return h.network == networkID })
}

// heldAddress is an address that a container has on a network.
type heldAddress struct {
	network string
	addr    netip.Addr
}

// hold gives a container an address that is free or its own. The caller holds mu.
func (n *Networks) hold(containerID string, h heldAddress) {
	if n.used[h.network] == nil {
		n.used[h.network] = map[netip.Addr]string{}
	}
	if n.used[h.network][h.addr] != containerID {
		n.used[h.network][h.addr], n.held[containerID] = containerID, append(n.held[containerID], h)
	}
}

// leave frees some addresses of a container. The caller holds mu.
func (n *Networks) leave(containerID string, which func(heldAddress) bool) {
	var kept []heldAddress
	for _, h := range n.held[containerID] {
		if which(h) {
			delete(n.used[h.network], h.addr)
		} else {
			kept = append(kept, h)
		}
	}
	if n.held[containerID] = kept; kept == nil {
		delete(n.held, containerID)
	}
}

// EndpointID returns the id of a container's endpoint on a network.
func EndpointID(container, network string) string {
	sum := sha256.Sum256([]byte(container + "@" + network))
	return hex.EncodeToString(sum[:])
}

// deviceOrder lists a container's networks as its devices are numbered: that of its mode first.
func (n *Networks) deviceOrder(r record.Container) []string {
	names := slices.Sorted(maps.Keys(r.Networks))
	mode := string(r.HostConfig.NetworkMode)
	if l, err := n.Find(mode); err == nil {
		mode = l.Name
	}
	if i := slices.Index(names, mode); i > 0 {
		names = slices.Insert(slices.Delete(names, i, i+1), 0, mode)
	}
	return names
}

// turnsIPv6Off reports whether a sysctl would take the endpoint's IPv6 address away, and leave its name and its ports leading nowhere.
func turnsIPv6Off(r record.Container, ep overlay.BridgeLeg) bool {
	return r.HostConfig.Sysctls["net.ipv6.conf.all.disable_ipv6"] == "1" || ep.Sysctls["ipv6/conf/%s/disable_ipv6"] == "1"
}

// allocateEndpoint reserves the container's addresses on one network. Names are answered on networks that users made.
func (n *Networks) allocateEndpoint(r record.Container, s network.EndpointSettings) (overlay.BridgeLeg, *network.EndpointSettings, error) {
	l, err := n.Find(s.NetworkID)
	if err != nil {
		return overlay.BridgeLeg{}, nil, err
	}
	if l.ConfigOnly {
		return overlay.BridgeLeg{}, nil, errkind.Denied("%s is a configuration only network", l.Name)
	}
	ep, err := endpointOptions(s.DriverOpts)
	if err != nil {
		return ep, nil, err
	}
	if l.Driver == DriverIPvlan && len(s.MacAddress) > 0 {
		return ep, nil, errkind.Invalid("network %s: ipvlan interfaces do not support custom mac address assignment", l.Name)
	}
	var want4, want6 netip.Addr
	if c := s.IPAMConfig; c != nil {
		want4, want6, ep.LinkLocal = c.IPv4Address, c.IPv6Address, c.LinkLocalIPs
	}
	got, err := n.take(l, r.ID, want4, want6)
	if err != nil {
		return ep, nil, err
	}
	if got.addr4.IsValid() && !want6.IsValid() && turnsIPv6Off(r, ep) {
		n.mu.Lock()
		n.leave(r.ID, func(h heldAddress) bool { return h == heldAddress{l.ID, got.addr6.Addr()} })
		n.mu.Unlock()
		got.addr6, got.via6 = netip.Prefix{}, netip.Addr{}
	}
	ep.BridgeID, ep.Addr4, ep.Addr6, ep.Priority = l.ID, got.addr4, got.addr6, s.GwPriority
	ep.DevicePrefix = l.settings().ifacePrefix
	if len(s.MacAddress) > 0 {
		ep.MAC = s.MacAddress.String()
	}
	s.DNSNames = nil
	if l.Name != DefaultBridge {
		ep.Names = DNSNames(r, s.Aliases)
		s.DNSNames = ep.Names
		if ep.Links, err = endpointLinks(s.Links); err != nil {
			return ep, nil, err
		}
	}
	s.EndpointID, s.MacAddress = EndpointID(r.ID, l.ID), network.HardwareAddr(overlay.StationOf(ep))
	s.IPAddress, s.IPPrefixLen = got.addr4.Addr(), max(got.addr4.Bits(), 0)
	s.GlobalIPv6Address, s.GlobalIPv6PrefixLen = got.addr6.Addr(), max(got.addr6.Bits(), 0)
	s.Gateway, s.IPv6Gateway = netip.Addr{}, netip.Addr{}
	if !l.Internal {
		ep.Gateway4, ep.Gateway6 = got.via4, got.via6
		s.Gateway, s.IPv6Gateway = got.via4, got.via6
	}
	if l.Driver == DriverIPvlan {
		s.MacAddress = nil // it is the parent's
		if l.bridge().Macvlan.Routed() {
			s.Gateway, s.IPv6Gateway = netip.Addr{}, netip.Addr{}
		}
	}
	return ep, &s, nil
}
