package probe

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/nft"
)

// Namespace is where packets are sent from.
type Namespace interface{ Do(func() error) error }

// maxResets bounds the clients of one Reset. The others find out with their next packet.
const maxResets = 4096

// Reset makes the clients of ended TCP flows receive a reset. The sequence numbers are unknown here, so it sends each client a segment
// outside its window. The client replies with a challenge ACK (RFC 9293, section 3.10.7.4), and as the flow is gone, the receiver of
// that ACK answers with a valid reset.
func Reset(ns Namespace, flows []nft.Flow) error {
	var packets [2][]packet
	for _, f := range flows {
		if f.Protocol != unix.IPPROTO_TCP || !f.Open || !f.Dealt() || len(packets[0])+len(packets[1]) >= maxResets {
			continue
		}
		i := ident.FamilyIndex(f.Client.Addr())
		packets[i] = append(packets[i], challenge(f))
	}
	return errors.Join(sendRaw(ns, unix.AF_INET, packets[0]), sendRaw(ns, unix.AF_INET6, packets[1]))
}

// packet is a whole IP packet.
type packet struct {
	to   netip.Addr
	data []byte
}

// challenge is a segment to a flow's client from the server that it knows.
func challenge(f nft.Flow) packet {
	seg := make([]byte, 20)
	binary.BigEndian.PutUint16(seg[0:], f.Server.Port())
	binary.BigEndian.PutUint16(seg[2:], f.Client.Port())
	binary.BigEndian.PutUint32(seg[4:], rand.Uint32())
	binary.BigEndian.PutUint32(seg[8:], rand.Uint32())
	seg[12], seg[13] = 5<<4, 0x10 // five words of header, ACK
	src, dst := f.Server.Addr().AsSlice(), f.Client.Addr().AsSlice()
	binary.BigEndian.PutUint16(seg[16:], checksum(src, dst, seg))
	if len(src) == 4 {
		head := make([]byte, 20) // the kernel fills in length, id and checksum
		head[0], head[8], head[9] = 4<<4|5, 64, unix.IPPROTO_TCP
		copy(head[12:], src)
		copy(head[16:], dst)
		return packet{f.Client.Addr(), append(head, seg...)}
	}
	head := make([]byte, 40)
	head[0], head[6], head[7] = 6<<4, unix.IPPROTO_TCP, 64
	binary.BigEndian.PutUint16(head[4:], uint16(len(seg)))
	copy(head[8:], src)
	copy(head[24:], dst)
	return packet{f.Client.Addr(), append(head, seg...)}
}

// checksum is that of TCP, with the pseudo header.
func checksum(src, dst, seg []byte) uint16 {
	return internetSum(uint32(unix.IPPROTO_TCP)+uint32(len(seg)), src, dst, seg)
}

// internetSum is the checksum of the Internet's protocols over parts of even length.
func internetSum(sum uint32, parts ...[]byte) uint16 {
	for _, part := range parts {
		for i := 0; i < len(part); i += 2 {
			sum += uint32(part[i])<<8 | uint32(part[i+1])
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// sendRaw sends packets of one family. A client that cannot be reached is none that waits.
func sendRaw(ns Namespace, family int, packets []packet) error {
	if len(packets) == 0 {
		return nil
	}
	return ns.Do(func() error {
		fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
		if err != nil {
			return fmt.Errorf("open raw socket: %w", err)
		}
		defer unix.Close(fd)
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, nft.ProbeMark); err != nil {
			return fmt.Errorf("mark raw socket: %w", err)
		}
		for _, p := range packets {
			_ = unix.Sendto(fd, p.data, 0, sockaddr(p.to, 0))
		}
		return nil
	})
}
