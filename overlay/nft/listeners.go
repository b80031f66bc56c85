package nft

import (
	"net/netip"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// ListenersTable is the table "skein_listeners" of a sandbox, for the family of gateway. Published ports and routes lead to the gateway
// address on device, but a server may listen on one of others only. A packet for which no socket exists is therefore offered to these
// addresses, and what leaves device from one of them gets the gateway address. Nothing is tracked, and the client's address stays.
func ListenersTable(device string, gateway netip.Addr, others []netip.Addr) *Table {
	f := familyOf(gateway.Is6())
	// The input hook sees IPv4 packets whole, and established TCP connections have their socket by then.
	input := &Chain{Name: "input", Type: "filter", Hook: unix.NF_INET_LOCAL_IN, Priority: prioAfterSNAT}
	output := &Chain{Name: "output", Type: "filter", Hook: unix.NF_INET_LOCAL_OUT, Priority: prioRaw}
	packets, errors := &Chain{Name: "packets"}, &Chain{Name: "errors"}
	input.Rules = []Rule{
		f.rule(iifNot(device), accept),
		f.rule(hasSocket, accept),
		f.rule(notICMP, dst(host(gateway)), jump(packets.Name)),
		f.rule(proto(f.icmp), quotedSrcIs(gateway), jump(errors.Name)), // path MTU discovery needs them
	}
	for _, a := range others {
		packets.Rules = append(packets.Rules, f.rule(setAddr(f.dstOff, a), hasSocket, accept))
		errors.Rules = append(errors.Rules, f.rule(setQuotedSrc(a), hasSocket, accept))
		output.Rules = append(output.Rules, f.rule(oif(device), src(host(a)), setAddr(f.srcOff, gateway)))
	}
	packets.Rules = append(packets.Rules, f.rule(setAddr(f.dstOff, gateway)))
	errors.Rules = append(errors.Rules, f.rule(setQuotedSrc(gateway)))
	return &Table{Family: f.proto, Name: "skein_listeners", Chains: []*Chain{packets, errors, input, output}}
}

// prioAfterSNAT lets a container's own firewall see a packet as it came.
const prioAfterSNAT = 100 + 5

// hasSocket matches TCP and UDP packets, and ICMP errors about them, that a socket of the namespace would get.
var hasSocket = exprs(&expr.Socket{Key: expr.SocketKeyTransparent, Register: reg0})

// setAddr writes an address of the IP header, and updates the checksums.
func setAddr(offset uint32, a netip.Addr) part {
	write := &expr.Payload{OperationType: expr.PayloadWrite, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(a.BitLen() / 8),
		SourceRegister: 1, CsumFlags: unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR}
	if a.Is4() {
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, 10
	}
	return exprs(&expr.Immediate{Register: 1, Data: a.AsSlice()}, write)
}

// An ICMP error quotes the packet that caused it behind a header of this length.
const icmpHeaderLen = 8

func quotedSrcIs(a netip.Addr) part {
	return func(f family) [][]byte {
		return enc(f, &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: icmpHeaderLen + f.srcOff, Len: f.addrLen, DestRegister: 1},
			cmp(expr.CmpOpEq, 1, a.AsSlice()))
	}
}

func setQuotedSrc(a netip.Addr) part {
	return func(f family) [][]byte {
		return enc(f, &expr.Immediate{Register: 1, Data: a.AsSlice()},
			&expr.Payload{OperationType: expr.PayloadWrite, Base: expr.PayloadBaseTransportHeader, Offset: icmpHeaderLen + f.srcOff, Len: f.addrLen,
				SourceRegister: 1, CsumType: expr.CsumTypeInet, CsumOffset: 2})
	}
}
