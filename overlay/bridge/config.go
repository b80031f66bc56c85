package bridge

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
)

// Network is a single-host network: a bridge of this node, or with Macvlan a device of it that containers share.
type Network struct {
	ID      string
	Network string // the network's name, under which its containers' names are known too; empty: the device's
	Name    string // device name, at most 15 bytes
	// Subnet4 and Subnet6 with their gateways, which are this node's own addresses on the bridge; invalid: the family is off.
	Subnet4  netip.Prefix
	Gateway4 netip.Addr
	Subnet6  netip.Prefix
	Gateway6 netip.Addr
	// More subnets, whose names and addresses belong to the network; only with Macvlan.
	More     []netip.Prefix
	Internal bool // nothing goes in or out
	MTU      int  // 0: 1500, with Macvlan the parent's
	// External means that the device may be somebody else's: it is used as it is and not deleted.
	External bool
	// Bare4 and Bare6 leave the gateway address of the family off the device.
	Bare4, Bare6 bool
	// Separate keeps the containers of the network from each other but for published ports.
	Separate bool
	// Plain turns the masquerading of what containers send out off.
	Plain bool
	// Host4 and Host6 are the source addresses of what containers send out; invalid: the outgoing device's.
	Host4, Host6 netip.Addr
	// Mode4 and Mode6 say how the network is reached from outside.
	Mode4, Mode6 GatewayMode
	// Trusted lists devices of this node, separated by colons, from which all ports of the containers may be reached.
	Trusted string
	// Macvlan makes the network one whose containers have devices of their own on a device; Name is that device.
	Macvlan *Macvlan `json:",omitempty"`
}

// GatewayMode says how the containers of a bridge are reached.
type GatewayMode string

// Modes of a gateway.
const (
	ModeNAT         GatewayMode = ""                // published ports of this node lead to the containers
	ModeRouted      GatewayMode = "routed"          // published ports are reached at the containers' own addresses; no translation
	ModeUnprotected GatewayMode = "nat-unprotected" // as ModeNAT, and all ports are reached at the containers' addresses
)

// Macvlan holds the options of a macvlan network.
type Macvlan struct {
	Mode string // bridge, private, vepa, passthru
	// IPvlan, if set, makes it an ipvlan network of that mode: l2, l3 or l3s. Its containers share the parent's MAC address.
	IPvlan string `json:",omitempty"`
	// VLAN and On make the device, if it is missing, a VLAN of another device. The one who made it deletes it.
	VLAN uint16
	On   string
}

// Endpoint attaches a sandbox to a Network. At least one of the addresses is valid.
type Endpoint struct {
	BridgeID     string
	Addr4        netip.Prefix
	Addr6        netip.Prefix
	Gateway4     netip.Addr // the way out when it is not the bridge's gateway
	Gateway6     netip.Addr
	LinkLocal    []netip.Addr      `json:",omitempty"` // further addresses of the device
	MAC          string            `json:",omitempty"` // empty: made from the address
	Device       string            `json:",omitempty"` // its name in the container; empty: the next free one
	DevicePrefix string            `json:",omitempty"` // of the next free name; empty: eth
	Priority     int               `json:",omitempty"` // the greatest gives the default route, among equals the first by network name
	Sysctls      map[string]string `json:",omitempty"` // "ipv4/conf/%s/forwarding": value, %s being the device
	Ports        []HostPort
	Names        []string  // DNS names of the container on this network; answered to others on the same network
	Links        []DNSLink `json:",omitempty"`
}

// HostPort publishes a container's port on a host address. 0.0.0.0 and the invalid address are all IPv4 addresses, :: is all IPv6 addresses.
type HostPort struct {
	HostIP    netip.Addr
	Published uint16
	Target    uint16
	Protocol  string // tcp, udp, sctp
}

// DNSLink is a name that only one container knows: another of the same network, by one of its names.
type DNSLink struct {
	Alias  string
	Target string
}

// Validate checks the device name, the subnets and the macvlan options.
func (b Network) Validate() error {
	if b.Name == "" || len(b.Name) > 15 || strings.ContainsAny(b.Name, "/ :*%") {
		return fmt.Errorf("device name %q is not valid", b.Name)
	}
	if b.Macvlan != nil {
		return b.Macvlan.validate()
	}
	bad := func(p netip.Prefix, gw netip.Addr, is func(netip.Addr) bool) bool {
		return p.IsValid() && (!is(p.Addr()) || gw.IsValid() && !p.Contains(gw))
	}
	if !b.Subnet4.IsValid() && !b.Subnet6.IsValid() || bad(b.Subnet4, b.Gateway4, netip.Addr.Is4) || bad(b.Subnet6, b.Gateway6, netip.Addr.Is6) {
		return fmt.Errorf("subnets %s, %s or gateways %s, %s are not valid", b.Subnet4, b.Subnet6, b.Gateway4, b.Gateway6)
	}
	return nil
}

// Validate checks the addresses, the device name and the ports.
func (l Endpoint) Validate() error {
	switch {
	case l.Addr4.IsValid() && !l.Addr4.Addr().Is4(), l.Addr6.IsValid() && !l.Addr6.Addr().Is6(), !l.Addr4.IsValid() && !l.Addr6.IsValid():
		return fmt.Errorf("endpoint on bridge %s has no address or one of the wrong family: %s, %s", l.BridgeID, l.Addr4, l.Addr6)
	}
	if l.MAC != "" {
		if m, err := net.ParseMAC(l.MAC); err != nil || len(m) != 6 {
			return fmt.Errorf("endpoint on bridge %s: %q is not an Ethernet MAC address", l.BridgeID, l.MAC)
		}
	}
	if len(l.Device) > 15 || len(l.DevicePrefix) > 11 {
		return fmt.Errorf("endpoint on bridge %s: device name %q is too long", l.BridgeID, l.Device+l.DevicePrefix)
	}
	for _, p := range l.Ports {
		if _, ok := host.Protocol(p.Protocol); !ok {
			return fmt.Errorf("published port %d: protocol %q is not built yet", p.Published, p.Protocol)
		}
		if p.HostIP.Is6() && !l.Addr6.IsValid() && !l.relays(p) || !p.HostIP.Is6() && !l.Addr4.IsValid() {
			return fmt.Errorf("published port %d on %s: the container has no address of that family", p.Published, p.HostIP)
		}
	}
	return nil
}

// HardwareAddr is the MAC address that the endpoint gets.
func (l Endpoint) HardwareAddr() net.HardwareAddr {
	m := l.mac()
	return m[:]
}

// mac is the MAC address of the container's end.
func (l Endpoint) mac() link.MAC {
	if m, err := net.ParseMAC(l.MAC); err == nil && len(m) == 6 {
		return link.MAC(m)
	}
	if l.Addr4.IsValid() {
		return ident.EndpointMAC(ident.BridgeEndpoint, l.Addr4.Addr())
	}
	return ident.EndpointMAC(ident.BridgeEndpoint, l.Addr6.Addr())
}

// addr is the endpoint's address of one family.
func (l Endpoint) addr(six bool) netip.Addr {
	if six {
		return l.Addr6.Addr()
	}
	return l.Addr4.Addr()
}

// addresses are this node's on the bridge.
func (b Network) addresses() []netip.Prefix {
	var out []netip.Prefix
	if b.Gateway4.IsValid() && !b.Bare4 {
		out = append(out, netip.PrefixFrom(b.Gateway4, b.Subnet4.Bits()))
	}
	if b.Gateway6.IsValid() && !b.Bare6 {
		out = append(out, netip.PrefixFrom(b.Gateway6, b.Subnet6.Bits()))
	}
	return out
}

func (b Network) zoneName() string { return cmp.Or(b.Network, b.Name) }
