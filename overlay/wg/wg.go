// Package wg is one WireGuard device: the kernel's, or wireguard-go on a TUN device. Both take the same changes and send the same packets.
// It knows keys and addresses, not nodes. Used by overlay/crypt.
package wg

import (
	"net/netip"
	"time"
)

// Key is a public key.
type Key = [32]byte

// Device is not safe for concurrent use.
type Device interface {
	State() (State, error)
	// SetKey replaces the private key. Sessions still receive, and what is sent waits for new ones.
	SetKey(private []byte) error
	// Change applies the changes in their order.
	Change([]Change) error
	// Close leaves the kernel's device at work, and ends wireguard-go.
	Close()
}

// State is what a device has.
type State struct {
	Public Key
	Port   uint16
	Peers  map[Key]Peer
}

// Peer is the other end of a session.
type Peer struct {
	Endpoint  netip.AddrPort // follows the source of the peer's packets
	Allowed   []netip.Prefix
	Handshake time.Time // the last one; zero: none
}

// Change adds, changes or removes a peer. What it leaves zero stays as it is.
type Change struct {
	Key      Key
	Remove   bool
	Endpoint netip.AddrPort
	Allowed  []netip.Prefix
	// Greet sends an empty packet, after a handshake if there is no session.
	Greet bool
}

// greeting is a keepalive that is turned on and off again, which makes both kinds of device send one at once.
const greeting = time.Hour

// Overhead is what WireGuard adds to a packet on an underlay of that family: its header and tag, UDP and IP.
func Overhead(underlay netip.Addr) int {
	if underlay.Unmap().Is6() {
		return 16 + 16 + 8 + 40
	}
	return 16 + 16 + 8 + 20
}
