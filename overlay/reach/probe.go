package reach

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
)

// A probe on the wire, in network byte order. Padding may follow.
//
//	0  magic   4  1 in an answer   5  sender   7  receiver   9  stamp   17  relay   19  address   35  port   37  MAC
//
// WireGuard's messages begin with 1 to 4, so it drops probes.
const (
	magic      = 0x5c736b01
	signedSize = 37
	probeSize  = signedSize + 16
)

// Secret is shared by two nodes, and signs their probes.
type Secret [32]byte

// probe asks whether a path carries packets. Its answer repeats stamp and path, and so counts for no other time or path.
type probe struct {
	answer   bool
	from, to uint32
	stamp    uint64
	path     Path
}

func (p probe) encode(s Secret) []byte {
	b := make([]byte, signedSize, probeSize)
	binary.BigEndian.PutUint32(b, magic)
	if p.answer {
		b[4] = 1
	}
	binary.BigEndian.PutUint16(b[5:], uint16(p.from))
	binary.BigEndian.PutUint16(b[7:], uint16(p.to))
	binary.BigEndian.PutUint64(b[9:], p.stamp)
	binary.BigEndian.PutUint16(b[17:], uint16(p.path.Relay))
	addr := p.path.Addr.Addr().As16()
	copy(b[19:], addr[:])
	binary.BigEndian.PutUint16(b[35:], p.path.Addr.Port())
	return append(b, s.sign(b)...)
}

// decode does not check the signature.
func decode(b []byte) (p probe, ok bool) {
	if len(b) < probeSize || binary.BigEndian.Uint32(b) != magic {
		return p, false
	}
	p = probe{answer: b[4] == 1, from: uint32(binary.BigEndian.Uint16(b[5:])), to: uint32(binary.BigEndian.Uint16(b[7:])), stamp: binary.BigEndian.Uint64(b[9:])}
	if p.path.Relay = uint32(binary.BigEndian.Uint16(b[17:])); p.path.Relay == 0 {
		p.path.Addr = netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[19:])).Unmap(), binary.BigEndian.Uint16(b[35:]))
	}
	return p, true
}

func (s Secret) sign(b []byte) []byte {
	mac := hmac.New(sha256.New, s[:])
	mac.Write(b[:signedSize])
	return mac.Sum(nil)[:probeSize-signedSize]
}

func (s Secret) signed(b []byte) bool { return hmac.Equal(s.sign(b), b[signedSize:probeSize]) }
