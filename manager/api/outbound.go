package api

import (
	"fmt"
	"net/netip"
	"strings"
)

// LabelOutboundAllow of the cluster lists internal addresses and subnets that may be reached all the same.
const LabelOutboundAllow = "skein.outbound.allow"

// ParseOutboundAllow reads the value of LabelOutboundAllow.
func ParseOutboundAllow(value string) (list []netip.Prefix, _ error) {
	for _, s := range strings.Fields(strings.ReplaceAll(value, ",", " ")) {
		p := SubnetOrAddr(s)
		if !p.IsValid() {
			return nil, fmt.Errorf("%.100q is no address or subnet: want a list such as 10.1.0.0/16,192.168.0.7", s)
		}
		list = append(list, p)
	}
	return list, nil
}

// SubnetOrAddr reads a subnet or an address. Anything else gives one that contains nothing.
func SubnetOrAddr(s string) netip.Prefix {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	p, _ := netip.ParsePrefix(s)
	return p
}
