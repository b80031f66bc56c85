package bridge

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"

	"errors"

	"golang.org/x/sys/unix"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/netns"
)

// Specs describes the devices for a sandbox's endpoints. mesh4 and mesh6 are true if the mesh gives it the default route of that family.
func (n *Networks) Specs(id string, endpoints []Endpoint, mesh4, mesh6 bool) ([]endpoint.Spec, error) {
	var out []endpoint.Spec
	for i, l := range endpoints {
		s, err := n.spec(id, l)
		if err != nil {
			return nil, err
		}
		b := n.byID[l.BridgeID]
		default4 := !mesh4 && DefaultRoute(n.byID, endpoints, false) == i
		default6 := !mesh6 && DefaultRoute(n.byID, endpoints, true) == i
		s.Inner = func(dev int) []link.Message { return b.inner(l, dev, default4, default6) }
		out = append(out, s)
	}
	return out, nil
}

func (n *Networks) spec(id string, l Endpoint) (endpoint.Spec, error) {
	b, ok := n.byID[l.BridgeID]
	if !ok {
		return endpoint.Spec{}, fmt.Errorf("bridge network %s is not set up on this node: %w", l.BridgeID, errdefs.ErrNotFound)
	}
	conn := n.host.Conn
	br, err := conn.Link(b.Name)
	if err != nil {
		return endpoint.Spec{}, err
	}
	s := endpoint.Spec{
		Outer: conn, OuterName: ident.BridgePort(id, l.BridgeID), MAC: l.mac(), MTU: cmp.Or(b.MTU, br.MTU),
		Custom: &endpoint.Custom{NetworkID: l.BridgeID, Device: l.Device, DevicePrefix: l.DevicePrefix, Sysctls: l.Sysctls, IPv6: l.Addr6.IsValid()},
		Attach: func(dev int) error {
			if err := conn.SetMaster(dev, br.Index, true); errors.Is(err, unix.EXFULL) {
				return fmt.Errorf("network %s is full: a Linux bridge has 1,023 ports. Put further containers on another network (\"docker network create\"): %w",
					b.zoneName(), errdefs.ErrResourceExhausted)
			} else if err != nil {
				return err
			}
			return conn.Do([]link.Message{link.SetIsolated(dev, n.isolates(b))})
		},
	}
	if b.Macvlan != nil {
		mode, _ := macvlanMode(b.Macvlan.Mode)
		s.Macvlan = &endpoint.Macvlan{Parent: br.Index, Mode: mode, IPvlan: b.Macvlan.ipvlan(), ParentMAC: b.Macvlan.IPvlan != "" || mode == link.MacvlanPassthru && l.MAC == ""}
	}
	return s, nil
}

// inner returns the addresses of an endpoint's device, and the default routes that it carries.
func (b Network) inner(l Endpoint, dev int, default4, default6 bool) []link.Message {
	var msgs []link.Message
	for _, six := range []bool{false, true} {
		p, isDefault := l.Addr4, default4
		if six {
			p, isDefault = l.Addr6, default6
		}
		if !p.IsValid() {
			continue
		}
		msgs = append(msgs, link.AddAddr(dev, p))
		if isDefault {
			via := b.gateway(l, six)
			if b.Macvlan.Routed() {
				via = netip.Addr{}
			}
			msgs = append(msgs, link.SetRoute(link.RouteKey{Dst: anywhere(six)}, link.Route{Dev: dev, Via: via, Src: p.Addr()}))
		}
	}
	for _, a := range l.LinkLocal {
		bits := 16
		if a.Is6() {
			bits = 64
		}
		msgs = append(msgs, link.AddAddr(dev, netip.PrefixFrom(a, bits)))
	}
	return msgs
}

func anywhere(six bool) netip.Prefix {
	if six {
		return ident.Anywhere6
	}
	return ident.Anywhere4
}

// Attach records the endpoints of a sandbox whose devices exist. ApplyPorts publishes their ports.
func (n *Networks) Attach(id string, endpoints []Endpoint) {
	n.replaceNames(n.endpoints[id], endpoints)
	n.portsChanged = n.portsChanged || publishes(n.endpoints[id]) || publishes(endpoints)
	n.endpoints[id] = endpoints
}

func publishes(endpoints []Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(l Endpoint) bool { return len(l.Ports) > 0 })
}

// Detach forgets a sandbox and deletes its macvlans. It returns the bridge ports that the caller must delete: for an unknown sandbox,
// one on each bridge.
func (n *Networks) Detach(id string) ([]netns.Device, error) {
	var ports []netns.Device
	add := func(network string) {
		ports = append(ports, netns.Device{Conn: n.host.Deletions, Name: ident.BridgePort(id, network)})
	}
	endpoints, known := n.endpoints[id]
	for _, l := range endpoints {
		add(l.BridgeID)
	}
	if !known {
		for network := range n.byID {
			add(network)
		}
	}
	err := n.deleteMacvlans(id)
	n.Attach(id, nil)
	delete(n.endpoints, id)
	return ports, err
}

// Internal reports whether all the endpoints are on internal networks.
func (n *Networks) Internal(endpoints []Endpoint) bool {
	return !slices.ContainsFunc(endpoints, func(l Endpoint) bool { return !n.byID[l.BridgeID].Internal })
}

// HasDefaultRoute reports whether one of the endpoints gives a default route of the family.
func (n *Networks) HasDefaultRoute(endpoints []Endpoint, six bool) bool {
	return DefaultRoute(n.byID, endpoints, six) >= 0
}

// DefaultRoute finds the endpoint that gives the default route of a family, -1 if none does.
func DefaultRoute(bridges map[string]Network, endpoints []Endpoint, six bool) int {
	best := -1
	for i, l := range endpoints {
		if bridges[l.BridgeID].gateway(l, six).IsValid() && (best < 0 || before(bridges, l, endpoints[best])) {
			best = i
		}
	}
	return best
}

// gateway is the next hop of what an endpoint's container sends out; invalid: it sends nothing out in that family.
func (b Network) gateway(l Endpoint, six bool) netip.Addr {
	own, shared, has := l.Gateway4, b.Gateway4, l.Addr4
	if six {
		own, shared, has = l.Gateway6, b.Gateway6, l.Addr6
	}
	switch {
	case b.Internal || !has.IsValid():
		return netip.Addr{}
	case own.IsValid():
		return own
	}
	return shared
}

// before is docker's order of gateways: the higher priority, then more families, then the network's name.
func before(bridges map[string]Network, a, b Endpoint) bool {
	x, y := bridges[a.BridgeID], bridges[b.BridgeID]
	families := func(n Network, l Endpoint) int {
		return btoi(n.gateway(l, false).IsValid()) + btoi(n.gateway(l, true).IsValid())
	}
	switch {
	case a.Priority != b.Priority:
		return a.Priority > b.Priority
	case families(x, a) != families(y, b):
		return families(x, a) > families(y, b)
	}
	return x.zoneName() < y.zoneName()
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
