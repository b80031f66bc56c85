// Package connlimit bounds the connections of an HTTP server that strangers can reach, so that no client keeps the others out.
//
// When the port is full, the connection that has been idle longest makes room; without one, newcomers wait in the kernel's queue. The last
// quarter of the places is kept for clients that have few. A connection in a request is never closed. Used by agent/proxy, agent/api/gateway
// and agent/telemetry/metrics.
package connlimit

import (
	"container/list"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// grace is how long a connection may be idle before it makes room for another client: its request may be on the way.
const grace = time.Second

// How long, in all and without data, a closed connection waits for its client to stop sending.
const (
	lingerTime  = 30 * time.Second
	lingerPause = 5 * time.Second
)

// Listener yields at most a number of connections at a time. The server must report to ConnState.
type Listener struct {
	net.Listener
	limit   int
	trusted func(netip.Addr) bool
	freed   chan struct{} // capacity 1
	closed  chan struct{}
	once    sync.Once

	mu      sync.Mutex
	conns   map[ends]*conn
	clients map[netip.Prefix]*client
	idle    list.List // of *conn, the oldest first
}

// ends identify a connection, whatever wraps it.
type ends struct{ local, remote netip.AddrPort }

func endsOf(c net.Conn) ends {
	local, _ := c.LocalAddr().(*net.TCPAddr)
	remote, _ := c.RemoteAddr().(*net.TCPAddr)
	return ends{local.AddrPort(), remote.AddrPort()}
}

// client is an IPv4 address, or the /64 that one machine has of IPv6.
type client struct {
	network netip.Prefix
	open    int
	idle    list.List // of *conn, the oldest first
}

type conn struct {
	*net.TCPConn
	listener *Listener
	ends     ends
	closing  atomic.Bool
	from     netip.Addr // whose share it counts for

	// Under the listener's lock.
	client         *client // nil: it has no place
	idleSince      time.Time
	inAll, inOwner *list.Element // nil while it is busy
}

// New bounds a listener of TCP. An address for which trusted reports true, such as a load balancer's, may take all places; trusted may be nil.
func New(l net.Listener, limit int, trusted func(netip.Addr) bool) *Listener {
	return &Listener{
		Listener: l, limit: limit, trusted: trusted, freed: make(chan struct{}, 1), closed: make(chan struct{}),
		conns: map[ends]*conn{}, clients: map[netip.Prefix]*client{},
	}
}

// Accept implements net.Listener. Its connections have the methods of *net.TCPConn, and Reset.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		tcp, ok := accepted.(*net.TCPConn)
		if !ok {
			accepted.Close()
			return nil, fmt.Errorf("%s is no listener of TCP", l.Addr())
		}
		c := &conn{TCPConn: tcp, listener: l, ends: endsOf(tcp)}
		c.from = c.ends.remote.Addr()
		if l.admit(c) {
			return c, nil
		}
		tcp.Close()
	}
}

// Reassign counts a connection that Accept returned for the client that its load balancer has named. If it reports false, that client
// has its share in use, and the connection is to be closed.
func (l *Listener) Reassign(accepted net.Conn, client netip.Addr) bool {
	c := accepted.(*conn)
	l.mu.Lock()
	open := c.client != nil
	l.remove(c)
	c.from = client
	l.mu.Unlock()
	return open && l.admit(c)
}

// admit waits for a place. It reports false if the client has its share in use, or the listener is closed.
func (l *Listener) admit(c *conn) bool {
	for {
		out, full := l.place(c)
		switch {
		case out == c:
			return false
		case out != nil:
			out.TCPConn.Close()
			return true
		case !full:
			return true
		}
		select {
		case <-l.freed:
		case <-time.After(grace / 4): // one may have been idle long enough by then
		case <-l.closed:
			return false
		}
	}
}

// place gives a connection a free place, or that of out. out is the connection itself if it is refused.
func (l *Listener) place(c *conn) (out *conn, full bool) {
	addr := c.from.Unmap().WithZone("")
	network, _ := addr.Prefix(min(addr.BitLen(), 64))
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.clients[network]
	greedy := own != nil && own.open >= l.limit/16 && len(l.conns) >= l.limit*3/4 && (l.trusted == nil || !l.trusted(addr))
	switch {
	case l.conns[c.ends] != nil: // its client has reset that one, and the server has not noticed yet
		out = l.conns[c.ends]
	case greedy && own.idle.Len() == 0:
		return c, false
	case greedy:
		out = own.idle.Front().Value.(*conn)
	case len(l.conns) < l.limit:
	case l.idle.Len() == 0 || time.Since(l.idle.Front().Value.(*conn).idleSince) < grace:
		return nil, true
	default:
		out = l.idle.Front().Value.(*conn)
	}
	if out != nil {
		l.remove(out)
	}
	if l.clients[network] == nil {
		l.clients[network] = &client{network: network}
	}
	c.client, l.conns[c.ends] = l.clients[network], c
	c.client.open++
	l.setIdle(c, true)
	return out, false
}

func (l *Listener) remove(c *conn) {
	if c.client == nil {
		return
	}
	l.setIdle(c, false)
	delete(l.conns, c.ends)
	c.client.open--
	if c.client.open == 0 {
		delete(l.clients, c.client.network)
	}
	c.client = nil
}

func (l *Listener) setIdle(c *conn, idle bool) {
	if c.inAll != nil {
		l.idle.Remove(c.inAll)
		c.client.idle.Remove(c.inOwner)
		c.inAll, c.inOwner = nil, nil
	}
	if idle {
		c.idleSince, c.inAll, c.inOwner = time.Now(), l.idle.PushBack(c), c.client.idle.PushBack(c)
	}
}

// ConnState is for http.Server. A connection is idle until the header of a request has arrived, and again after the answer.
func (l *Listener) ConnState(wrapped net.Conn, state http.ConnState) {
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.conns[endsOf(wrapped)]
	if c != nil {
		l.setIdle(c, state == http.StateIdle)
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// Close frees the connection's place. With unread data the kernel would reset the connection, and a client that sends all of a body
// before it reads would never see the refusal. So that data is thrown away for a while first.
func (c *conn) Close() error {
	if c.closing.Swap(true) {
		return net.ErrClosed
	}
	if !c.unread() {
		return c.free()
	}
	c.listener.ConnState(c, http.StateIdle)
	_ = c.CloseWrite() // if that fails, so does the read
	go func() {
		defer c.free()
		buffer := make([]byte, 32<<10)
		for end := time.Now().Add(lingerTime); time.Now().Before(end); {
			_ = c.TCPConn.SetReadDeadline(time.Now().Add(lingerPause))
			if _, err := c.TCPConn.Read(buffer); err != nil {
				return
			}
		}
	}()
	return nil
}

// Reset frees the connection's place, and ends it with a TCP reset. The client never sees a normal end, as it would after Close.
func (c *conn) Reset() error {
	if c.closing.Swap(true) {
		return net.ErrClosed
	}

	_ = c.SetLinger(0) // It fails only if the socket is closed already.
	return c.free()
}

func (c *conn) unread() bool {
	var n int
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	}
	return n > 0
}

func (c *conn) free() error {
	l := c.listener
	l.mu.Lock()
	l.remove(c)
	l.mu.Unlock()
	select {
	case l.freed <- struct{}{}:
	default:
	}
	return c.TCPConn.Close()
}
