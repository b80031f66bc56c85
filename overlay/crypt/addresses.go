package crypt

import "net/netip"

// NodeAddr is a node's address inside the tunnel for the key of a slot. WireGuard ties an address to one key, so a key and its successor have two.
func NodeAddr(slot uint8, node uint32, v6 bool) netip.Addr {
	high, low := 0x40|slot<<7|byte(node>>8)&0x3f, byte(node)
	if v6 {
		return netip.AddrFrom16([16]byte{0xfd, 0x5c, 0xe1, 0x73, 0x6b, 0x6e, 14: high, 15: low})
	}
	return netip.AddrFrom4([4]byte{169, 254, high, low})
}

// Ranges hold all nodes' addresses, by slot: 169.254.64.0/18 and 169.254.192.0/18 in IPv4.
func Ranges(v6 bool) (ranges [Slots]netip.Prefix) {
	for slot := range ranges {
		first := NodeAddr(uint8(slot), 0, v6)
		ranges[slot] = netip.PrefixFrom(first, first.BitLen()-14)
	}
	return ranges
}
