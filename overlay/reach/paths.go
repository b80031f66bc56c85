package reach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

const socketBuffer = 2 << 20

// Options configure Paths.
type Options struct {
	// Do runs a function on a thread in the node's network namespace.
	Do func(func() error) error
	// At is where this node's WireGuard listens.
	At netip.AddrPort
	// Relay sends a packet to a node by a relay, which may be either of the two. It must not block nor keep the packet.
	Relay func(via, to uint32, packet []byte)
	// Changed is that of NewFinder.
	Changed func()
}

// Paths is a Finder on real sockets, and connects WireGuard with the relays: it sees a relayed peer at a proxy, a port on loopback.
type Paths struct {
	*Finder
	opts Options
	port *port
	stop context.CancelFunc
	work sync.WaitGroup

	proxyMu sync.Mutex
	proxies map[uint32]*net.UDPConn
}

// Open returns Paths that work until Close.
func Open(opts Options) (*Paths, error) {
	p := &Paths{opts: opts, proxies: map[uint32]*net.UDPConn{}}
	err := opts.Do(func() (err error) {
		p.port, err = openPort(opts.At)
		return err
	})
	if err != nil {
		return nil, err
	}
	p.Finder = NewFinder(p.transmit, opts.Changed)
	var ctx context.Context
	ctx, p.stop = context.WithCancel(context.Background())
	p.work.Go(func() { p.Run(ctx) })
	p.work.Go(func() { p.port.serve(p.Finder) })
	return p, nil
}

// Close ends probes and proxies.
func (p *Paths) Close() {
	p.Set(Config{})
	p.stop()
	p.port.conn.Close()
	p.work.Wait()
}

// Set is Finder.Set, and closes the proxies of nodes that are gone.
func (p *Paths) Set(cfg Config) {
	p.Finder.Set(cfg)
	p.proxyMu.Lock()
	defer p.proxyMu.Unlock()
	for index, c := range p.proxies {
		if p.Status(index) == (Status{}) {
			c.Close()
			delete(p.proxies, index)
		}
	}
}

func (p *Paths) transmit(to uint32, by Path, packet []byte) {
	switch {
	case by.Relay != 0:
		p.opts.Relay(by.Relay, to, packet)
	case by.Addr.IsValid():
		p.port.send(by.Addr, packet)
	}
}

// Endpoint is where WireGuard must send for a peer's packets to take a path.
func (p *Paths) Endpoint(index uint32, by Path) (netip.AddrPort, error) {
	if by.Relay == 0 {
		return by.Addr, nil
	}
	c, err := p.proxy(index)
	if err != nil {
		return netip.AddrPort{}, err
	}
	at := c.LocalAddr().(*net.UDPAddr).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), nil
}

// Relayed takes a packet that a relay has brought from a node.
func (p *Paths) Relayed(via, from uint32, packet []byte) {
	if p.Receive(Path{Relay: via}, packet) {
		return
	}
	if c, err := p.proxy(from); err == nil {
		_, _ = c.WriteToUDPAddrPort(packet, p.opts.At) // lost, as on a wire
	}
}

func (p *Paths) proxy(index uint32) (c *net.UDPConn, err error) {
	p.proxyMu.Lock()
	defer p.proxyMu.Unlock()
	if c = p.proxies[index]; c != nil {
		return c, nil
	}
	if p.Status(index) == (Status{}) {
		return nil, fmt.Errorf("node %d is no peer", index)
	}
	loopback := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	if p.opts.At.Addr().Is6() {
		loopback.IP = net.IPv6loopback
	}
	err = p.opts.Do(func() (err error) {
		c, err = net.ListenUDP("udp", loopback) // not connected: the kernel's WireGuard chooses its source address itself
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open a socket for relayed packets: %w", err)
	}
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, socketBuffer) })
	}
	p.proxies[index] = c
	p.work.Go(func() { p.forward(index, c) })
	return c, nil
}

// forward sends on by the present path, even a direct one. WireGuard answers to where the last packet came from, so under load late
// packets of a relay would keep both ends on it.
func (p *Paths) forward(index uint32, c *net.UDPConn) {
	buf := make([]byte, 1<<16)
	for {
		n, from, err := c.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil && from.Port() == p.opts.At.Port() {
			p.transmit(index, p.Status(index).Path, buf[:n])
		}
	}
}
