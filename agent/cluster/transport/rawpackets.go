package transport

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"
)

// rawPackets is for a UDP socket what rawSocket is for a TCP connection.
type rawPackets struct {
	*net.UDPConn
	raw syscall.RawConn
}

// PacketsWithRawCalls returns a UDP socket whose ReadFrom and WriteTo wake no further thread, see rawSocket.
func PacketsWithRawCalls(conn net.PacketConn) net.PacketConn {
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		return conn
	}
	raw, err := udp.SyscallConn()
	if err != nil {
		return conn
	}
	return &rawPackets{UDPConn: udp, raw: raw}
}

// ReadFrom implements net.PacketConn.
func (p *rawPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	var from socketAddress
	var read uintptr
	var errno syscall.Errno
	err := p.raw.Read(func(fd uintptr) (done bool) {
		size := uint32(len(from))
		read, _, errno = syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
			uintptr(unsafe.Pointer(&from)), uintptr(unsafe.Pointer(&size)))
		return errno != syscall.EAGAIN
	})
	if err != nil || errno != 0 {
		return 0, nil, opError("read", p.LocalAddr(), nil, err, errno)
	}
	return int(read), net.UDPAddrFromAddrPort(from.decode()), nil
}

// WriteTo implements net.PacketConn.
func (p *rawPackets) WriteTo(b []byte, addr net.Addr) (int, error) {
	udp, ok := addr.(*net.UDPAddr)
	if !ok || udp.Zone != "" { // Package net knows how to look up a zone.
		return p.UDPConn.WriteTo(b, addr)
	}
	to := encodeAddress(udp.AddrPort())
	var errno syscall.Errno
	err := p.raw.Write(func(fd uintptr) (done bool) {
		_, _, errno = syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0,
			uintptr(unsafe.Pointer(&to)), uintptr(len(to)))
		return errno != syscall.EAGAIN
	})
	if err != nil || errno != 0 {
		return 0, opError("write", p.LocalAddr(), addr, err, errno)
	}
	return len(b), nil
}

// socketAddress is the kernel's sockaddr_in or sockaddr_in6. A UDP socket for both families takes either.
type socketAddress [syscall.SizeofSockaddrInet6]byte

// Offsets in a socketAddress, which begins with its family.
const (
	portOffset = 2
	ipv4Offset = 4
	ipv6Offset = 8
	zoneOffset = 24
)

func encodeAddress(addr netip.AddrPort) (encoded socketAddress) {
	binary.BigEndian.PutUint16(encoded[portOffset:], addr.Port())
	if ip := addr.Addr().Unmap(); ip.Is4() {
		binary.NativeEndian.PutUint16(encoded[:], syscall.AF_INET)
		copy(encoded[ipv4Offset:], ip.AsSlice())
	} else {
		binary.NativeEndian.PutUint16(encoded[:], syscall.AF_INET6)
		copy(encoded[ipv6Offset:], ip.AsSlice())
	}
	return encoded
}

func (a *socketAddress) decode() netip.AddrPort {
	port := binary.BigEndian.Uint16(a[portOffset:])
	if binary.NativeEndian.Uint16(a[:]) == syscall.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(a[ipv4Offset:])), port)
	}
	ip := netip.AddrFrom16([16]byte(a[ipv6Offset:]))
	if zone := binary.NativeEndian.Uint32(a[zoneOffset:]); zone != 0 {
		ip = ip.WithZone(strconv.Itoa(int(zone)))
	}
	return netip.AddrPortFrom(ip, port)
}
