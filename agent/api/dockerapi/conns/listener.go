// Package conns does for the API's connections what net/http does not: it limits their number, distinguishes a half close from a client that
// is gone, and keeps an answer from being lost to a client that is still sending.
package conns

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// limitListener accepts no more than a number of connections at a time; the others wait in the kernel's queue. Unlike x/net/netutil's its
// connections can still be closed half.
type limitListener struct {
	net.Listener
	free   chan struct{}
	closed context.Context
	cancel context.CancelFunc
}

// Limit returns a listener of at most n connections at a time, each a *Conn.
func Limit(l net.Listener, n int) net.Listener {
	closed, cancel := context.WithCancel(context.Background())
	return &limitListener{Listener: l, free: make(chan struct{}, n), closed: closed, cancel: cancel}
}

func (l *limitListener) Accept() (net.Conn, error) {
	select {
	case l.free <- struct{}{}:
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.free
		return nil, err
	}
	return &Conn{Conn: c, shutdown: l.closed, release: sync.OnceFunc(func() { <-l.free })}, nil
}

func (l *limitListener) Close() error {
	l.cancel()
	return l.Listener.Close()
}

// Conn is a connection that Limit accepted.
type Conn struct {
	net.Conn
	release  func()
	shutdown context.Context // done when the listener is closed
	linger   atomic.Bool
}

// Bounds of the wait for a client to finish an upload that was already answered.
const (
	lingerIdle  = 5 * time.Second
	lingerTotal = time.Minute
)

// SetLinger says whether the client may still be sending. If so, Close discards its input first: most clients read the answer only when they
// have sent all, and would report a reset in its place.
func (c *Conn) SetLinger(on bool) { c.linger.Store(on) }

// Close closes the connection and frees its place in the limit.
func (c *Conn) Close() error {
	defer c.release()
	if c.linger.Swap(false) && c.CloseWrite() == nil {
		c.discardInput()
	}
	return c.Conn.Close()
}

func (c *Conn) discardInput() {
	ctx, cancel := context.WithTimeout(c.shutdown, lingerTotal)
	defer cancel()
	defer context.AfterFunc(ctx, func() { c.Conn.Close() })()
	buf := make([]byte, 32<<10)
	for c.SetReadDeadline(time.Now().Add(lingerIdle)) == nil {
		if _, err := c.Read(buf); err != nil {
			return
		}
	}
}

// CloseWrite tells the client that nothing follows.
func (c *Conn) CloseWrite() error {
	if cw, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return cw.CloseWrite()
	}
	return errors.ErrUnsupported
}

// SyscallConn gives access to the descriptor.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if sc, ok := c.Conn.(syscall.Conn); ok {
		return sc.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
