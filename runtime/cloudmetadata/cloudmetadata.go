// Package cloudmetadata has the addresses at which clouds hand out a machine's credentials. Used by overlay/nft and runtime/image.
package cloudmetadata

import "net/netip"

// The addresses of the metadata service.
var (
	IPv4 = netip.MustParsePrefix("169.254.169.254/32")
	IPv6 = netip.MustParsePrefix("fd00:ec2::254/128")
)

// IsAddress reports whether addr is an address of the metadata service.
func IsAddress(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return IPv4.Contains(addr) || IPv6.Contains(addr)
}
