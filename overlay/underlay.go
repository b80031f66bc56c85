package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"skein/overlay/host"
	"skein/overlay/probe"
	"skein/overlay/wg"
)

const (
	// minMTU4 is the size of packet that every IPv4 host must accept (RFC 791).
	minMTU4 = 576
	// minMTU6 is what every IPv6 link carries (RFC 8200 section 5): the kernel takes IPv6 off a device with less.
	minMTU6 = 1280
	// maxIPPacket is the most that the length field of IP can express. A loopback device has a larger MTU.
	maxIPPacket = 65535
)

// underlay is the network between the nodes. It gives tunnels their local address and their MTU.
type underlay struct {
	cfg      *Config
	host     *host.Host
	paths    *probe.Paths
	ways     *ways
	override netip.Addr // Options.Underlay
	private  netip.Addr // behind 1:1 NAT, where the advertised address is on no device
}

// addr is the local address of tunnels.
func (u *underlay) addr() netip.Addr { return cmp.Or(u.override, u.private, u.cfg.Self.Underlay) }

// locate finds out whether the node is behind NAT: what it sends towards its own address then has another source.
func (u *underlay) locate() {
	advertised := u.cfg.Self.Underlay
	u.private = u.host.SourceFor(advertised)
	if u.private == advertised {
		u.private = netip.Addr{}
	}
}

// source returns the local address of a VXLAN device. If its packets may go through WireGuard, the address is unspecified, so that
// the route to each peer chooses it.
func (u *underlay) source(encryptedNetwork bool) netip.Addr {
	local := u.addr()
	switch {
	case encryptedNetwork:
		return netip.IPv4Unspecified()
	case u.cfg.Encryption == EncryptionOff:
		return local
	case local.Is6():
		return netip.IPv6Unspecified()
	default:
		return netip.IPv4Unspecified()
	}
}

// mtu is what fits into a plain VXLAN packet: the MTU of the underlay's device, or what paths to other nodes carry, less the headers.
func (u *underlay) mtu(local netip.Addr) (int, error) {
	headers := probe.TunnelHeaders(local)
	hostMTU, err := u.host.DeviceMTU(local)
	if err != nil || hostMTU <= headers+minMTU4 {
		return 0, errors.Join(err, fmt.Errorf("no device of this node that can carry tunnels has the address %s: advertise an address that is local", local))
	}

	payload := min(hostMTU, maxIPPacket) - headers
	return u.paths.Fit(payload, local), nil
}

// tunnelMTU returns the MTU of the WireGuard device.
func (u *underlay) tunnelMTU() (int, error) {
	local := u.addr()
	plainPayload, err := u.mtu(local)

	// The floor holds for the packets of containers. WireGuard carries them with their VXLAN headers.
	encryptedPayload := u.floorMTU(plainPayload - wg.Overhead(local))
	return encryptedPayload + probe.TunnelHeaders(local), err
}

// deviceMTU returns the MTU of a VXLAN device with the given source address: the requested one, unless less fits.
// A request of 0 asks for as much as fits.
func (u *underlay) deviceMTU(source netip.Addr, requested int) (mtu int, err error) {
	switch {
	case source.IsUnspecified(): // Its packets may go through WireGuard.
		mtu, err = u.tunnelMTU()
		mtu -= probe.TunnelHeaders(source)
		if requested != 0 {
			mtu = min(mtu, requested)
		}
	case requested == 0:
		mtu, err = u.mtu(source)
	default:
		mtu = u.paths.Fit(requested, source)
	}
	return u.floorMTU(mtu), err
}

// floorMTU raises mtu to the minimum of IPv6 if the cluster uses IPv6. Tunnel packets are then fragmented.
func (u *underlay) floorMTU(mtu int) int {
	if u.cfg.MeshPool6.IsValid() {
		return max(mtu, minMTU6)
	}
	return mtu
}
