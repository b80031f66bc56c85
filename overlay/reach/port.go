package reach

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/net/bpf"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

const (
	udpHeader = 8
	// probeTTL is not that of WireGuard's packets, so the receiving kernel never joins a probe with them, behind which the filter would miss it.
	probeTTL = 99
)

// port shares WireGuard's UDP port, which the kernel may own, by a raw socket. NAT and firewalls then treat probes as they treat WireGuard.
type port struct {
	conn   *net.IPConn
	raw    syscall.RawConn
	number uint16
}

// openPort opens the socket in the calling thread's namespace.
func openPort(at netip.AddrPort) (*port, error) {
	network, level := "ip4:17", unix.IPPROTO_IP
	options := map[int]int{unix.IP_MTU_DISCOVER: unix.IP_PMTUDISC_PROBE, unix.IP_TTL: probeTTL}
	var skipHeader bpf.Instruction = bpf.LoadMemShift{}
	if at.Addr().Is6() {
		network, level, skipHeader = "ip6:17", unix.IPPROTO_IPV6, bpf.LoadConstant{Dst: bpf.RegX}
		options = map[int]int{unix.IPV6_MTU_DISCOVER: unix.IPV6_PMTUDISC_PROBE, unix.IPV6_UNICAST_HOPS: probeTTL, unix.IPV6_CHECKSUM: 6}
	}
	filter, err := bpf.Assemble([]bpf.Instruction{
		skipHeader,
		bpf.LoadIndirect{Off: udpHeader, Size: 4}, bpf.JumpIf{Val: magic, SkipFalse: 3},
		bpf.LoadIndirect{Off: 2, Size: 2}, bpf.JumpIf{Val: uint32(at.Port()), SkipFalse: 1},
		bpf.RetConstant{Val: 1 << 16}, bpf.RetConstant{},
	})
	if err != nil {
		return nil, err
	}
	p := &port{number: at.Port()}
	if p.conn, err = net.ListenIP(network, &net.IPAddr{IP: at.Addr().AsSlice()}); err != nil {
		return nil, fmt.Errorf("open a socket for probes: %w", err)
	}
	errs := []error{ipv4.NewPacketConn(p.conn).SetBPF(filter)}
	if p.raw, err = p.conn.SyscallConn(); err == nil {
		err = p.raw.Control(func(fd uintptr) {
			for option, value := range options {
				errs = append(errs, unix.SetsockoptInt(int(fd), level, option, value))
			}
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, socketBuffer) // without the right to it the system's size has to do
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, socketBuffer) // probes to dead neighbours wait in it
		})
	}
	if err = errors.Join(append(errs, err)...); err != nil {
		p.conn.Close()
		return nil, fmt.Errorf("set up the socket for probes: %w", err)
	}
	return p, nil
}

// send never waits. What cannot be sent is lost, which the probes find out.
func (p *port) send(to netip.AddrPort, payload []byte) {
	b := append(make([]byte, udpHeader, udpHeader+len(payload)), payload...)
	binary.BigEndian.PutUint16(b, p.number)
	binary.BigEndian.PutUint16(b[2:], to.Port())
	binary.BigEndian.PutUint16(b[4:], uint16(len(b)))
	var addr unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16()}
	if to.Addr().Is4() {
		addr = &unix.SockaddrInet4{Addr: to.Addr().As4()}
	}
	_ = p.raw.Control(func(fd uintptr) { _ = unix.Sendto(int(fd), b, unix.MSG_DONTWAIT, addr) })
}

// serve passes on the probes that arrive, until the socket is closed.
func (p *port) serve(f *Finder) {
	buf := make([]byte, 256) // padding is cut off
	for {
		n, from, err := p.conn.ReadFromIP(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil && n > udpHeader {
			addr, _ := netip.AddrFromSlice(from.IP)
			f.Receive(Path{Addr: netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(buf))}, buf[udpHeader:n])
		}
	}
}
