package nft

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/google/nftables/expr"
)

// CryptTableName is the table that keeps off the wire what must travel in WireGuard.
const CryptTableName = "skein_crypt"

// CryptParams are what the rules of that table depend on.
type CryptParams struct {
	Tunnel, Mesh, Gateways string          // devices
	Inner                  [2]netip.Prefix // of the nodes' addresses inside the tunnel
	DataPort               uint16
	// NodePort, if set, is the only port of this node that others reach over the mesh.
	NodePort uint16
	// Strict allows no plain VXLAN but with the addresses of the set plain, and lets no packet for Pool out beside the mesh.
	Strict             bool
	Pool               netip.Prefix
	MarkBase, MarkMask uint32 // see MeshParams
}

// CryptTable is that table without elements. Its sets: vnis, of the networks that are always encrypted; plain, the addresses of exempted nodes.
// The tunnel carries the node's own VXLAN packets and nothing else.
func CryptTable(v6 bool, p CryptParams) *Table {
	f := familyOf(v6)
	vxlan := func(parts ...part) Rule {
		return f.rule(append([]part{proto(unix.IPPROTO_UDP), dport(p.DataPort)}, parts...)...)
	}
	secret := vxlan(loadVNI(reg0), in("vnis", reg0), drop)
	input := []Rule{vxlan(iif(p.Tunnel), accept), f.rule(iif(p.Tunnel), drop), secret}
	// Encrypted networks send from privileged ports, so a user's process on the node cannot forge their packets.
	output := []Rule{vxlan(oif(p.Tunnel), loadVNI(reg0), notIn("vnis", reg0), accept), vxlan(oif(p.Tunnel), privilegedSource, accept), secret,
		vxlan(dst(p.Inner[0]), drop), vxlan(dst(p.Inner[1]), drop)}
	forward := []Rule{f.rule(oif(p.Tunnel), drop), f.rule(iif(p.Tunnel), drop)}
	if p.Strict {
		input = append(input, vxlan(loadSrc(1), notIn("plain", 1), drop))
		output = append(output, vxlan(loadDst(1), notIn("plain", 1), drop))
	}
	if p.NodePort != 0 { // host firewalls are told to accept the whole device
		input = append(input, f.rule(ctNew, iif(p.Mesh), dport(p.NodePort), accept), f.rule(ctNew, iif(p.Mesh), notICMP, drop))
	}
	t := &Table{Family: f.proto, Name: CryptTableName,
		Sets: []*Set{{Name: "vnis", Key: []Type{TypeMark}}, {Name: "plain", Key: []Type{f.addrType}}},
		Chains: []*Chain{
			{Name: "in", Type: "filter", Hook: unix.NF_INET_LOCAL_IN, Priority: prioFilter, Rules: input},
			{Name: "out", Type: "filter", Hook: unix.NF_INET_LOCAL_OUT, Priority: prioRaw, Rules: output},
			{Name: "forward", Type: "filter", Hook: unix.NF_INET_FORWARD, Priority: prioFilter, Rules: forward},
		}}
	if p.Strict && p.Pool.IsValid() { // without the mesh's routes, requests and their answers would follow the default route
		t.Chains = append(t.Chains, &Chain{Name: "leave", Type: "filter", Hook: unix.NF_INET_POST_ROUTING, Priority: prioFilter, Rules: []Rule{
			f.rule(dst(p.Pool), oifNot(p.Mesh), oifNot(p.Gateways), oifNot("lo"), drop),
			f.rule(ctMarkIs(p.MarkBase, p.MarkMask), oifNot(p.Mesh), oifNot(p.Gateways), oifNot("lo"), drop)}})
	}
	return t
}

var privilegedSource = exprs(&expr.Payload{Base: expr.PayloadBaseTransportHeader, Len: 2, DestRegister: reg0}, cmp(expr.CmpOpLt, reg0, be16(1024)))

// loadVNI loads what follows the flags of a VXLAN header: the VNI and a byte that is zero.
func loadVNI(reg uint32) part {
	return exprs(&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 8 + 4, Len: 3, DestRegister: reg})
}

// VNIKey is the key of vnis.
func VNIKey(vni uint32) string { return string(binary.BigEndian.AppendUint32(nil, vni<<8)) }
