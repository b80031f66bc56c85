package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// prober sends probes and receives the answers. A path may silently drop packets that fit the devices at both ends, so a probe looks like
// real traffic: a full-size tunnel packet that must not be fragmented. It holds a small echo request and padding.
type prober struct {
	Tunnels
	udp  int
	icmp int
	id   uint16
	done chan struct{}

	mu    sync.Mutex
	seq   uint16
	heard map[uint16]chan struct{}
	asked map[netip.Addr]bool // whose requests came
}

func openProber(ns *link.NS, t Tunnels) (*prober, error) {
	p := &prober{Tunnels: t, udp: -1, icmp: -1, id: uint16(rand.Uint32()),
		done: make(chan struct{}), heard: map[uint16]chan struct{}{}, asked: map[netip.Addr]bool{}}
	err := ns.Do(func() (err error) {
		family, level, option, never := unix.AF_INET, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE
		if t.Local.Is6() {
			family, level, option, never = unix.AF_INET6, unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE
		}
		if p.udp, err = unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0); err != nil {
			return err
		}
		if err = unix.SetsockoptInt(p.udp, level, option, never); err != nil {
			return err
		}
		if err = unix.Bind(p.udp, sockaddr(t.Local, 0)); err != nil {
			return err
		}
		if p.icmp, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_ICMP); err != nil {
			return err
		}
		_ = unix.SetsockoptInt(p.icmp, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 2<<20) // all peers may probe at once
		tv := unix.NsecToTimeval(int64(pathAnswer))
		if err = unix.SetsockoptTimeval(p.icmp, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &tv); err != nil {
			return err
		}
		return unix.Bind(p.icmp, sockaddr(ident.NodeAddr(t.Pool, t.Self), 0))
	})
	if err != nil {
		p.closeSockets()
		return nil, fmt.Errorf("open sockets: %w", err)
	}
	go p.listen() // until close
	return p, nil
}

func sockaddr(a netip.Addr, port uint16) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4(), Port: int(port)}
	}
	return &unix.SockaddrInet6{Addr: a.As16(), Port: int(port)}
}

func (p *prober) closeSockets() {
	for _, fd := range []int{p.udp, p.icmp} {
		if fd >= 0 {
			unix.Close(fd)
		}
	}
}

// close waits for the listener, which looks up after each wait for an answer.
func (p *prober) close() {
	p.mu.Lock()
	p.heard = nil
	p.mu.Unlock()
	<-p.done
	p.closeSockets()
}

func (p *prober) listen() {
	defer close(p.done)
	buf := make([]byte, 256)
	for {
		n, err := unix.Read(p.icmp, buf)
		p.mu.Lock()
		if p.heard == nil {
			p.mu.Unlock()
			return
		}
		if b := buf[:max(n, 0)]; err == nil && len(b) >= 28 && b[20] == 8 { // an echo request
			p.asked[netip.AddrFrom4([4]byte(b[12:16]))] = true
		} else if err == nil && len(b) >= 28 && b[20] == 0 && binary.BigEndian.Uint16(b[24:]) == p.id { // an echo reply
			seq := binary.BigEndian.Uint16(b[26:])
			if c := p.heard[seq]; c != nil {
				close(c)
				delete(p.heard, seq)
			}
		}
		p.mu.Unlock()
		if err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR) {
			time.Sleep(pathAnswer) // the tries end without answers, and close comes
		}
	}
}

// hears reports whether a request of the peer has come through the tunnel.
func (p *prober) hears(peer ident.Node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asked[ident.NodeAddr(p.Pool, peer.Index)]
}

// measure finds the largest packet up to full that reaches a peer; 0 when nothing does. Less than full counts when it was found twice.
func (p *prober) measure(ctx context.Context, peer ident.Node, full int) int {
	if p.fits(ctx, peer, full) {
		return full
	}
	first := p.search(ctx, peer, full)
	if first == 0 {
		return 0
	}
	switch second := p.search(ctx, peer, full); {
	case p.fits(ctx, peer, full):
		return full
	case second == first:
		return first
	}
	return 0 // the path is bad at the moment: nothing is known
}

// search halves the range until the size is found.
func (p *prober) search(ctx context.Context, peer ident.Node, full int) int {
	if !p.fits(ctx, peer, minPathMTU) {
		return 0
	}
	good, bad := minPathMTU, full
	for bad-good > 1 {
		if ctx.Err() != nil {
			return 0
		}
		if mid := (good + bad) / 2; p.fits(ctx, peer, mid) {
			good = mid
		} else {
			bad = mid
		}
	}
	return good
}

// fits reports whether a packet of a size crosses the underlay to the peer in one piece.
func (p *prober) fits(ctx context.Context, peer ident.Node, size int) bool {
	if p.Inner[peer.Index].IsValid() {
		return p.WireGuard.Carries(ctx, peer.Index, size-TunnelHeaders(p.Local)+vxlanHeader+ethHeader)
	}
	return p.carries(ctx, peer, size)
}

// carries reports whether a packet of a size reaches the peer; one that is lost is sent again.
func (p *prober) carries(ctx context.Context, peer ident.Node, size int) bool {
	return p.ask(ctx, p.Target(peer), size, pathTries, pathAnswer)
}

// ask sends one probe up to so many times. The answer of a far peer may come after the next try.
func (p *prober) ask(ctx context.Context, to Target, size, tries int, wait time.Duration) bool {
	p.mu.Lock()
	p.seq = max(p.seq+1, 1) // 0 is for announce
	seq, answer := p.seq, make(chan struct{})
	if p.heard == nil {
		p.mu.Unlock()
		return false
	}
	p.heard[seq] = answer
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.heard, seq)
	}()
	peer := ident.Node{Index: to.Node}
	for range tries {
		p.announce(peer)
		err := unix.Sendto(p.udp, p.packet(peer, seq, size), 0, sockaddr(to.Addr, p.Port))
		if errors.Is(err, unix.EMSGSIZE) || ctx.Err() != nil {
			return false
		}
		select {
		case <-answer:
			return true
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return false
}

// announce sends an ordinary echo request with the probes' id. Conntrack does not see what is in a hand-made tunnel packet, and would call its
// answer invalid, which ufw and firewalld drop.
func (p *prober) announce(peer ident.Node) {
	echo := []byte{8, 0, 0, 0, byte(p.id >> 8), byte(p.id), 0, 0}
	binary.BigEndian.PutUint16(echo[2:], internetSum(0, echo))
	_ = unix.Sendto(p.icmp, echo, unix.MSG_DONTWAIT, sockaddr(ident.NodeAddr(p.Pool, peer.Index), 0)) // the probe will show what is wrong
}

// packet is a tunnel packet's content, so long that the packet has the given size: an echo request to the peer's address on the mesh.
func (p *prober) packet(peer ident.Node, seq uint16, size int) []byte {
	b := make([]byte, vxlanHeader, size)
	b[0] = 0x08 // the VNI is valid
	binary.BigEndian.PutUint32(b[4:], ident.MeshVNI<<8)
	to, from := ident.NodeMAC(ident.MeshVNI, peer.Index), ident.NodeMAC(ident.MeshVNI, p.Self)
	b = append(append(b, to[:]...), from[:]...)
	b = binary.BigEndian.AppendUint16(b, 0x0800)
	ip := make([]byte, echoSize)
	ip[0], ip[8], ip[9] = 0x45, 64, unix.IPPROTO_ICMP
	binary.BigEndian.PutUint16(ip[2:], echoSize)
	src, dst := ident.NodeAddr(p.Pool, p.Self).As4(), ident.NodeAddr(p.Pool, peer.Index).As4()
	copy(ip[12:], src[:])
	copy(ip[16:], dst[:])
	binary.BigEndian.PutUint16(ip[10:], internetSum(0, ip[:20]))
	ip[20] = 8 // echo request
	binary.BigEndian.PutUint16(ip[24:], p.id)
	binary.BigEndian.PutUint16(ip[26:], seq)
	binary.BigEndian.PutUint16(ip[22:], internetSum(0, ip[20:]))
	b = append(b, ip...)
	outer := TunnelHeaders(p.Local) - vxlanHeader - ethHeader
	return b[:size-outer]
}
