// Package ident derives the names, MAC addresses, IP addresses and marks that Skein gives to kernel objects. Other nodes and the next
// daemon derive the same values, so none may change between releases. Used by overlay and the packages below it.
package ident

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"net/netip"
	"strings"

	"skein/overlay/link"
)

// Node is a cluster member as the network sees it. Index is 1..16382 and names its mesh block, MAC addresses and marks.
type Node struct {
	Index    uint32
	Hostname string
	Underlay netip.Addr // where its VXLAN packets go
	Site     string     // empty: none
}

// Names of devices and files. All that Skein makes in a node's namespace starts with "sk", except bridges, which their users name.
const (
	MeshDevice    = "skein-mesh"
	TunnelDevice  = "skein-wg"
	GatewayPrefix = "skgw-" // host end of a gateway endpoint
	BridgePrefix  = "skbp-" // host end of a bridge endpoint
	OverlayPrefix = "c-"    // router end of an overlay endpoint; lives in a router namespace
	VXLANDevice   = "vx"    // in a router namespace
	RouterPrefix  = "net-"  // files of router namespaces
	MeshVNI       = 4090
	Loopback      = 1 // index of lo in every namespace
)

// BridgeAlias marks bridges that we made; an existing device of the same name without it is somebody else's.
const BridgeAlias = "skein bridge "

// UnfinishedGroup is the device group of a network's device until it has its alias, which the kernel does not take when it makes a device.
const UnfinishedGroup = 0x5ce1b

// Marks and tables of the mesh: both are base + node index. Tables lie far above what people number by hand.
const (
	MarkBase  = 0x5ce10000
	MarkMask  = 0xffff0000
	TableBase = 0x5ce10000
)

var (
	// OuterMAC is the MAC of the outer end of every endpoint; endpoints are point to point, so it need not be unique, and answers stay right when
	// an endpoint is made again.
	OuterMAC = link.MAC{0x02, 0x5c, 0, 0, 0, 1}
	// GatewayVia is the IPv4 next hop of gateway endpoints.
	GatewayVia = netip.AddrFrom4([4]byte{169, 254, 1, 1})
	// RouterVia6 is the IPv6 next hop of gateway and overlay endpoints.
	RouterVia6 = netip.MustParseAddr("fe80::5c:1")
)

// Destinations of default routes.
var (
	Anywhere4 = netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	Anywhere6 = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
)

// Tag shortens an id to ten characters for device names: four readable ones and 30 bits of its hash.
func Tag(id string) string {
	head := make([]byte, 0, 4)
	for i := 0; i < len(id) && len(head) < cap(head); i++ {
		if c := id[i]; c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' {
			head = append(head, c)
		}
	}
	sum := sha256.Sum256([]byte(id))
	hash := strings.ToLower(base32.StdEncoding.EncodeToString(sum[:10]))
	return string(head) + hash[:10-len(head)]
}

// BridgePort is the name of the host end of a sandbox's endpoint on a bridge.
func BridgePort(sandbox, bridge string) string { return BridgePrefix + Tag(sandbox+"@"+bridge) }

// MaxNode is the highest index that addresses, MACs, marks and zones have room for.
const MaxNode = 1<<14 - 2

// NodeMAC is a node's MAC address on a VXLAN: 14 bits of index, 24 bits of VNI. Its second byte is 0x50..0x5f for the first 4,096
// nodes and 0x90..0xbf for the others, which no endpoint's is.
func NodeMAC(vni, node uint32) link.MAC {
	high := byte(node>>8) & 0x3f
	if high < 0x10 {
		high |= 0x50
	} else {
		high |= 0x80
	}
	return link.MAC{0x02, high, byte(node), byte(vni >> 16), byte(vni >> 8), byte(vni)}
}

// Kinds of endpoints, told apart by the second byte of the container end's MAC.
const (
	OverlayEndpoint = 0x42
	GatewayEndpoint = 0x43
	BridgeEndpoint  = 0x44
)

// EndpointMAC is the MAC address of the container's end of an endpoint.
func EndpointMAC(kind byte, a netip.Addr) link.MAC {
	b := a.As16()
	return link.MAC{0x02, kind, b[12], b[13], b[14], b[15]}
}

// NodeVia is the next hop that stands for a node inside a router namespace; a permanent neighbour entry gives its MAC.
func NodeVia(node uint32, v6 bool) netip.Addr {
	if v6 {
		b := netip.MustParseAddr("fe80::5d:0").As16()
		binary.BigEndian.PutUint16(b[14:], uint16(node))
		return netip.AddrFrom16(b)
	}
	return netip.AddrFrom4([4]byte{169, 254, 64 | byte(node>>8)&0x3f, byte(node)})
}

// NodeBlock is a node's /22 of the mesh pool.
func NodeBlock(pool netip.Prefix, node uint32) netip.Prefix {
	b := pool.Masked().Addr().As4()
	binary.BigEndian.PutUint32(b[:], binary.BigEndian.Uint32(b[:])+node<<10)
	return netip.PrefixFrom(netip.AddrFrom4(b), 22)
}

// NodeAddr is a node's own mesh address, the first usable one of its block.
func NodeAddr(pool netip.Prefix, node uint32) netip.Addr { return NodeBlock(pool, node).Addr().Next() }

// NodeBlock6 is a node's /112 of the cluster's IPv6 prefix.
func NodeBlock6(pool netip.Prefix, node uint32) netip.Prefix {
	b := pool.Masked().Addr().As16()
	binary.BigEndian.PutUint16(b[12:], uint16(node))
	return netip.PrefixFrom(netip.AddrFrom16(b), 112)
}

// NodesPool6 holds all nodes' blocks.
func NodesPool6(pool netip.Prefix) netip.Prefix { return netip.PrefixFrom(pool.Masked().Addr(), 96) }

// NodeAddr6 is NodeAddr for IPv6.
func NodeAddr6(pool netip.Prefix, node uint32) netip.Addr {
	return NodeBlock6(pool, node).Addr().Next()
}

// Single is the prefix that contains only a.
func Single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// FamilyIndex is 0 for IPv4 and 1 for IPv6, as in tables by family.
func FamilyIndex(a netip.Addr) int {
	if a.Is6() {
		return 1
	}
	return 0
}
