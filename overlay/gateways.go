package overlay

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
)

// gateway is what a gateway endpoint has of each family.
type gateway struct {
	v4, v6   netip.Addr
	metadata bool
}

// adoptGateways finds the gateway endpoints that exist.
func (m *mesh) adoptGateways() error {
	m.gateways = map[string]gateway{}
	links, err := m.host.Conn.Links()
	if err != nil {
		return err
	}
	legs := map[int]string{}
	for name, l := range links {
		if rest, ok := strings.CutPrefix(name, ident.GatewayPrefix); ok {
			legs[l.Index] = rest
		}
	}
	routes, err := m.host.Conn.Routes()
	if err != nil {
		return err
	}
	for k, r := range routes {
		if t, ok := legs[r.Dev]; ok && k.Dst.IsSingleIP() && k.Table == 0 {
			g := m.gateways[t]
			if a := k.Dst.Addr(); a.Is4() {
				g.v4 = a
			} else {
				g.v6 = a
			}
			m.gateways[t] = g
		}
	}
	return nil
}

// endpointSpec describes a sandbox's gateway endpoint.
func (m *mesh) endpointSpec(s Sandbox) (endpoint.Spec, error) {
	if m.device == 0 {
		return endpoint.Spec{}, fmt.Errorf("the mesh is not set up on this node yet: %w", errdefs.ErrUnavailable)
	}
	name := ident.GatewayPrefix + ident.Tag(s.ID)
	mac := ident.EndpointMAC(ident.GatewayEndpoint, s.Gateway4)
	own := ident.NodeAddr(m.cfg.MeshPool, m.cfg.Self.Index)
	six := s.Gateway6.IsValid() && m.cfg.MeshPool6.IsValid()
	return endpoint.Spec{Outer: m.host.Conn, OuterName: name, MAC: mac, MTU: m.mtu, IPv6: six, NoLinkLocal: six,
		Conf4: map[link.Conf4]uint32{link.RPFilter: 1, link.RouteLocalnet: 1, link.SendRedirects: 0}, // it sends from its own address only
		Inner: func(dev int) []link.Message {
			msgs := []link.Message{link.AddAddr(dev, ident.Single(s.Gateway4)), link.SetNeigh(link.NeighKey{Dev: dev, IP: ident.GatewayVia}, ident.OuterMAC),
				link.SetRoute(link.RouteKey{Dst: ident.Anywhere4}, link.Route{Dev: dev, Via: ident.GatewayVia, Src: s.Gateway4})}
			if six {
				msgs = append(msgs, link.AddAddr(dev, ident.Single(s.Gateway6)), link.SetNeigh(link.NeighKey{Dev: dev, IP: ident.RouterVia6}, ident.OuterMAC),
					link.SetRoute(link.RouteKey{Dst: ident.Anywhere6}, link.Route{Dev: dev, Via: ident.RouterVia6, Src: s.Gateway6}))
			}
			return msgs
		},
		Attach: func(dev int) error {
			set := map[string]string{"ipv6/conf/" + name + "/accept_ra?": "0"} // a container is no router for its node
			msgs := []link.Message{link.SetNeigh(link.NeighKey{Dev: dev, IP: s.Gateway4}, mac), link.SetRoute(link.RouteKey{Dst: ident.Single(s.Gateway4)}, link.Route{Dev: dev, Src: own})}
			if six {
				set["ipv6/conf/"+name+"/disable_ipv6"] = "0"
				msgs = append(msgs, link.SetNeigh(link.NeighKey{Dev: dev, IP: s.Gateway6}, mac),
					link.SetRoute(link.RouteKey{Dst: ident.Single(s.Gateway6)}, link.Route{Dev: dev, Src: ident.NodeAddr6(m.cfg.MeshPool6, m.cfg.Self.Index)}),
					link.AddLoopback(dev))
			}
			if err := m.host.Conn.DeviceSysctl(dev, set); err != nil {
				return err
			}
			return m.host.Conn.Do(msgs, unix.EEXIST)
		}}, nil
}

// setGateway records the gateway addresses of a sandbox; zero: it has none.
func (m *mesh) setGateway(id string, a gateway) error {
	t := ident.Tag(id)
	old := m.gateways[t]
	if old == a {
		return nil
	}
	if a.v4.IsValid() {
		m.gateways[t] = a
	} else {
		delete(m.gateways, t)
	}
	for i := range m.tables {
		was, is := pick(i == 1, old.v4, old.v6), pick(i == 1, a.v4, a.v6)
		if !was.IsValid() || was == is {
			continue
		}
		m.gone = append(m.gone, was)
		m.former.add(was)
	}
	var err error
	if a.v4.IsValid() {
		err = m.endFlowsToGone()
	}
	if m.former.sharesAddress(a) { // what used this address before must not be met by what is about to
		err = errors.Join(err, m.forgetGateways())
	}
	if m.tables[0] == nil {
		return err
	}
	if old == (gateway{}) {
		m.addGateway(a)
		return errors.Join(err, m.sync(false))
	}
	m.fillGateways()
	return errors.Join(err, m.sync(false))
}

// addGateway is fillGateways for one that is new.
func (m *mesh) addGateway(g gateway) {
	for i, t := range m.tables {
		if a := pick(i == 1, g.v4, g.v6); t != nil && a.IsValid() {
			t.Set("self").Put(nft.SelfKey(a), "")
			if g.metadata {
				t.Set("metadata").Put(nft.AddrKey(a), "")
			}
		}
	}
}

// fillGateways fills what follows from local gateway endpoints.
func (m *mesh) fillGateways() {
	for i, t := range m.tables {
		if t == nil {
			continue
		}
		self, metadata, targets := map[string]string{}, map[string]string{}, make(map[string]string, len(t.targets))
		for _, g := range m.gateways {
			if a := pick(i == 1, g.v4, g.v6); a.IsValid() {
				self[nft.SelfKey(a)] = ""
				if g.metadata {
					metadata[nft.AddrKey(a)] = ""
				}
			}
		}
		maps.DeleteFunc(t.targets, func(_ string, a netip.Addr) bool { // see meshTable.targets
			_, local := self[nft.SelfKey(a)]
			return !local
		})
		for wanted := range m.ports.targets {
			if ident.FamilyIndex(wanted.addr) == i {
				t.targets[nft.TargetKey(wanted.addr, wanted.protocol, wanted.port)] = wanted.addr
			}
		}
		for k := range t.targets {
			targets[k] = ""
		}
		t.Set("self").Replace(self)
		t.Set("metadata").Replace(metadata)
		t.Set("targets").Replace(targets)
	}
	m.ports.targetsChanged = false
}

// endFlowsToGone drops the flows that this node dealt to gateway endpoints that are gone, so that their clients reach another backend.
func (m *mesh) endFlowsToGone() error {
	_, err := m.host.NFT.EndDealtFlows(nft.AllFlows, m.gone...)
	m.gone = nil
	return err
}

func (m *mesh) isLocalGateway(a netip.Addr) bool {
	for _, g := range m.gateways {
		if g.v4 == a || g.v6 == a {
			return true
		}
	}
	return false
}
