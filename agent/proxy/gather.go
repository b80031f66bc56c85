package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"skein/agent/proxy/unread"
)

// gatherLimit is the size from which a write is worth its system call.
const gatherLimit = 16 << 10

// gatheringListener yields a *gatheringConn for each connection.
type gatheringListener struct {
	net.Listener
	budget *unread.Budget
}

// Accept implements net.Listener.
func (l gatheringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &gatheringConn{halfCloser: c.(halfCloser), account: unread.Conn{Budget: l.budget}}, nil
}

// gatheringConn is a client's connection. Once it is known to speak HTTP/2, small writes leave together: net/http writes each header and
// each body by itself. They wait only for the goroutines that can run, never for a timer.
//
// Close does not wait for them. The server closes when the client has left, or a second after its last frame.
type gatheringConn struct {
	halfCloser
	gathers atomic.Bool

	account unread.Conn
	isHTTP1 atomic.Bool // it needs no account, because its unread bodies stay in the socket

	isUnfinished atomic.Bool // a normal close would pass for the end of a response that is not whole

	mu      sync.Mutex // held during a write, so a client that does not read holds up the next
	pending []byte     // of buffers; nil: nothing waits
	err     error      // of a write that nobody waited for
}

// Read implements net.Conn.
func (c *gatheringConn) Read(p []byte) (int, error) {
	n, err := c.halfCloser.Read(p)
	if !c.isHTTP1.Load() {
		c.account.Receive(n)
	}
	return n, err
}

// Write implements net.Conn.
func (c *gatheringConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && c.gathers.Load() && len(c.pending)+len(p) < gatherLimit {
		if c.pending == nil {
			c.pending = buffers.Get()[:0]
			go c.flushSoon()
		}
		c.pending = append(c.pending, p...)
		return len(p), nil
	}
	if c.flush(); c.err != nil {
		return 0, c.err
	}
	return c.halfCloser.Write(p)
}

func (c *gatheringConn) flushSoon() {
	runtime.Gosched()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flush()
}

func (c *gatheringConn) flush() {
	if c.pending != nil {
		_, c.err = c.halfCloser.Write(c.pending)
		buffers.Put(c.pending[:bufferBytes])
		c.pending = nil
	}
}

// SetWriteDeadline ends the gathering, since its caller wants to know what became of a write. TLS sets one for its last words.
// Those tell the client that nothing is missing, so an unfinished response gets its reset before them.
func (c *gatheringConn) SetWriteDeadline(t time.Time) error {
	if c.isUnfinished.Load() {
		return c.Close()
	}

	c.gathers.Store(false)
	return c.halfCloser.SetWriteDeadline(t)
}

type connKey struct{}

// withConn is for http.Server.
func withConn(ctx context.Context, c net.Conn) context.Context {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return context.WithValue(ctx, connKey{}, c)
}

// connOf returns nil for a request that came by no port.
func connOf(r *http.Request) *gatheringConn {
	c, _ := r.Context().Value(connKey{}).(*gatheringConn)
	return c
}
