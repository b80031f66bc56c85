package nft

import (
	"net/netip"
	"strings"

	"net"
	"slices"
	"strconv"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// BridgeParams is one family of a single-host network.
type BridgeParams struct {
	Device      string
	Subnet      netip.Prefix
	Internal    bool
	Separate    bool       // its containers do not reach each other but through published ports
	Plain       bool       // what they send out keeps its source
	Source      netip.Addr // or gets this one; invalid: the outgoing device's
	Routed      bool       // published ports are reached at their own addresses, nothing is translated
	Unprotected bool       // all ports are
	Trusted     string     // devices from which all ports are reached, separated by colons
}

// BridgeTable is the table "skein_bridge" of a family without ports. Its sets for those: host_ports: host address . proto . port → address . port,
// ports: proto . port → address . port on all addresses of the node, targets: address . proto . port of routed networks that may be reached.
// Bridges are isolated from each other and from outside but for published ports. With bridgeFilter the kernel shows frames on bridges to
// this table, too: then it would give an answer to ::1 that address before the bridge's own device sees it, which drops that, so what the
// node sends from ::1 is left to its own processes, and refused at once where there is none.
func BridgeTable(v6family, bridgeFilter bool, bridges []BridgeParams) *Table {
	f := familyOf(v6family)
	w := f.addrLen / 4
	value := []Type{f.addrType, TypeService}
	t := &Table{Family: f.proto, Name: "skein_bridge", Sets: []*Set{
		{Name: "host_ports", Key: []Type{f.addrType, TypeProto, TypeService}, Value: value},
		{Name: "ports", Key: []Type{TypeProto, TypeService}, Value: value},
		{Name: "targets", Key: []Type{f.addrType, TypeProto, TypeService}},
		{Name: "bridges", Key: []Type{TypeIfname}},
		{Name: "internal", Key: []Type{TypeIfname}},
		{Name: "open", Key: []Type{TypeIfname, TypeIfname}},
		{Name: "separate", Key: []Type{TypeIfname, TypeIfname}},
	}}
	translate := []Rule{
		f.rule(localAddr(false), loadDst(reg0), loadProto(reg0+w), loadDport(reg0+w+1), lookup("host_ports", reg0, 1), dnat(true)),
		f.rule(localAddr(false), loadProto(reg0), loadDport(reg0+1), lookup("ports", reg0, 1), dnat(true)),
	}
	translateOut := translate
	if v6family && bridgeFilter {
		translateOut = append([]Rule{f.rule(srcLoopback, ret)}, translate...)
	}
	raw := &Chain{Name: "raw", Type: "filter", Hook: unix.NF_INET_PRE_ROUTING, Priority: prioRaw}
	snat := &Chain{Name: "snat", Type: "nat", Hook: unix.NF_INET_POST_ROUTING, Priority: prioSNAT + 1}
	raw.Rules = []Rule{f.rule(dstLoopback, loadIif(reg0), in("bridges", reg0), drop)}
	snat.Rules = f.bridgeSNAT(bridges)
	for _, bits := range prefixLengths(bridges) {
		t.Sets = append(t.Sets, &Set{Name: subnetsSet(bits), Key: []Type{f.addrType, TypeIfname}}, &Set{Name: egressSet(bits), Key: []Type{f.addrType}})
	}
	for _, b := range bridges {
		AddBridge(t, b)
	}
	// After the mesh's chains: a port published in the cluster wins.
	t.Chains = []*Chain{raw, f.bridgeForward(bridges), snat,
		{Name: "dnat", Type: "nat", Hook: unix.NF_INET_PRE_ROUTING, Priority: prioDNAT + 1, Rules: translate},
		{Name: "dnat_out", Type: "nat", Hook: unix.NF_INET_LOCAL_OUT, Priority: prioDNAT + 1, Rules: translateOut}}
	return t
}

// Bridges are elements of sets, so that neither a change nor a packet costs more with their number. Subnets have two sets for each
// prefix length in use. Only rare options need rules of their own.

func subnetsSet(bits int) string { return "subnets_" + strconv.Itoa(bits) }
func egressSet(bits int) string  { return "egress_" + strconv.Itoa(bits) }

func prefixLengths(bridges []BridgeParams) (out []int) {
	for _, b := range bridges {
		out = append(out, b.Subnet.Bits())
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// elements returns the keys of a bridge by the names of their sets.
func (b BridgeParams) elements() map[string]string {
	device := make([]byte, unix.IFNAMSIZ)
	copy(device, b.Device)
	out := map[string]string{"bridges": string(device), subnetsSet(b.Subnet.Bits()): Concat(b.Subnet.Addr().AsSlice(), device)}
	if b.Separate {
		out["separate"] = Concat(device, device)
	} else {
		out["open"] = Concat(device, device)
	}
	if b.Internal {
		out["internal"] = string(device)
	}
	if !b.Plain && !b.Routed && !b.Source.IsValid() {
		out[egressSet(b.Subnet.Bits())] = AddrKey(b.Subnet.Addr())
	}
	return out
}

func (b BridgeParams) hasRules() bool {
	return b.Trusted != "" || b.Unprotected || b.Routed || b.Source.IsValid()
}

func (b BridgeParams) hasSets(t *Table) bool {
	return slices.ContainsFunc(t.Sets, func(s *Set) bool { return s.Name == subnetsSet(b.Subnet.Bits()) })
}

// AddBridge puts a bridge into the sets of a BridgeTable. It returns false if the table needs other rules and must be built anew.
func AddBridge(t *Table, b BridgeParams) bool {
	if !b.hasSets(t) {
		return false
	}
	for set, key := range b.elements() {
		t.Set(set).Put(key, "")
	}
	return !b.hasRules()
}

// RemoveBridge is the opposite of AddBridge, with the same result.
func RemoveBridge(t *Table, b BridgeParams) bool {
	if !b.hasSets(t) {
		return false
	}
	for set, key := range b.elements() {
		t.Set(set).Delete(key)
	}
	return !b.hasRules() && t.Set(subnetsSet(b.Subnet.Bits())).Len() > 0
}

func (f family) bridgeSNAT(bridges []BridgeParams) []Rule {
	rules := []Rule{f.rule(srcLoopback, loadOif(reg0), in("bridges", reg0), masquerade)} // localhost:port on this node
	device := loadOif(reg0 + f.addrLen/4)
	for _, bits := range prefixLengths(bridges) {
		subnet := loadSrcPrefix(bits)
		rules = append(rules,
			f.rule(ctDNAT, subnet, device, in(subnetsSet(bits), reg0), masquerade), // back to the same bridge through a published port
			f.rule(subnet, in(egressSet(bits), reg0), subnet, device, notIn(subnetsSet(bits), reg0), masquerade))
	}
	for _, b := range bridges {
		if b.Source.IsValid() && !b.Plain && !b.Routed {
			rules = append(rules, f.rule(src(b.Subnet), oifNot(b.Device), snat(b.Source)))
		}
	}
	return rules
}

func loadIif(reg uint32) part { return exprs(&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: reg}) }
func loadOif(reg uint32) part { return exprs(&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: reg}) }

// loadSrcPrefix loads the first bits of the source address into reg0.
func loadSrcPrefix(bits int) part {
	return func(f family) [][]byte {
		mask := &expr.Bitwise{SourceRegister: reg0, DestRegister: reg0, Len: f.addrLen, Mask: net.CIDRMask(bits, 8*int(f.addrLen)), Xor: make([]byte, f.addrLen)}
		return append(loadSrc(reg0)(f), enc(f, mask)...)
	}
}

func (f family) bridgeForward(bridges []BridgeParams) *Chain {
	c := &Chain{Name: "forward", Type: "filter", Hook: unix.NF_INET_FORWARD, Priority: prioFilter}
	add := func(parts ...part) { c.Rules = append(c.Rules, f.rule(parts...)) }
	from, to := loadIif(reg0), loadOif(reg0+unix.IFNAMSIZ/4)
	add(from, to, in("open", reg0), accept)
	add(from, to, in("separate", reg0), ctDNAT, accept)
	add(from, to, in("separate", reg0), ctEstablished, accept)
	add(from, to, in("separate", reg0), drop)
	add(from, in("internal", reg0), drop)
	add(loadOif(reg0), in("internal", reg0), drop)
	// The machine's network may carry less than a bridge, and drop larger packets in silence. The kernel reads the routes at each handshake.
	add(isSYN, from, in("bridges", reg0), clampMSS)
	add(isSYN, loadOif(reg0), in("bridges", reg0), clampMSS)
	add(ctEstablished, accept)
	for _, b := range bridges {
		for _, t := range strings.Split(b.Trusted, ":") {
			if t != "" {
				add(iif(t), oif(b.Device), accept)
			}
		}
		switch {
		case b.Unprotected:
			add(oif(b.Device), accept)
		case b.Routed:
			w := f.addrLen / 4
			add(oif(b.Device), proto(f.icmp), accept)
			add(oif(b.Device), loadDst(reg0), loadProto(reg0+w), loadDport(reg0+w+1), in("targets", reg0), accept)
		}
	}
	add(loadOif(reg0), in("bridges", reg0), ctNotDNAT, drop)
	return c
}

var ret = exprs(&expr.Verdict{Kind: expr.VerdictReturn})
