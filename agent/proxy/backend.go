package proxy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/proxy/lasting"
)

// States of an endpoint in the mesh table.
const (
	stateReady    = "ready"
	stateDraining = "draining"
)

const (
	dialTimeout = 2 * time.Second // a lost SYN is sent once more
	// backendIdle is half the shortest time for which common servers keep a connection (gunicorn: 2 s), since a busy server is late to
	// notice a request. A POST that meets the server's close could not be repeated.
	backendIdle    = time.Second
	maxIdle        = 1024            // connections to one task
	failingFor     = 2 * time.Second // others are preferred to a task that took no connection
	lostSilence    = 2 * time.Second // ends a connection to a task that is gone, or whose node is down
	maxHeaderBytes = 64 << 10
)

// errConnect marks failures after which the task has seen nothing of the request.
var errConnect = errors.New("connect to the task")

type backendKey struct {
	task     string
	addr     netip.AddrPort
	revision uint64
	timeout  time.Duration
}

// backend is a port of a task, with the connections to it.
type backend struct {
	backendKey
	host, cookie string
	since        time.Time
	node         *peer
	http1        *direct
	http2        atomic.Pointer[http.Transport]

	reached  atomic.Bool               // it has taken a connection
	failedAt atomic.Pointer[time.Time] // nil: it took the last one
	retired  atomic.Bool               // it is out of rotation
	conns    sync.Map                  // *net.TCPConn
	open     atomic.Int32              // requests of this node, without streams
	record   record
	places   *places

	wasPublic atomic.Bool // it has been in rotation for clients, so they may have its pages

	// All backends of a task share these.
	streams *lasting.Tally
	drain   *lasting.Drain
}

func newBackend(key backendKey, node *peer, of *task) *backend {
	sum := sha256.Sum256([]byte(key.task))
	b := &backend{backendKey: key, node: node, host: key.addr.String(), cookie: hex.EncodeToString(sum[:8]), since: time.Now()}
	b.streams = &of.streams
	b.drain = &of.drain
	b.http1 = &direct{dial: b.dial, timeout: key.timeout}
	return b
}

// transportHTTP2 makes the transport at its first use. Every node has a backend for every task, and few of them speak HTTP/2.
func (b *backend) transportHTTP2() *http.Transport {
	if transport := b.http2.Load(); transport != nil {
		return transport
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		c, err := b.dial(ctx)
		if err != nil {
			return nil, err
		}
		return c, nil
	}
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	b.http2.CompareAndSwap(nil, &http.Transport{
		DialContext: dial, Protocols: &h2c, DisableCompression: true, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: backendIdle,
		ResponseHeaderTimeout: b.timeout, ExpectContinueTimeout: continueWait, MaxResponseHeaderBytes: maxHeaderBytes,
	})
	return b.http2.Load()
}

func (b *backend) failing() bool {
	at := b.failedAt.Load()
	return at != nil && time.Since(*at) < failingFor
}

// starting reports whether the task is younger than age and has not opened its port yet. Without a health check it is ready before that.
func (b *backend) starting(age time.Duration) bool {
	return !b.reached.Load() && time.Since(b.since) < age
}

// disconnect lets the connections of a retired backend end. The state of its task is empty if that has left the table.
func (b *backend) disconnect(state string) {
	b.release()
	if state == stateReady || state == stateDraining {
		return
	}
	// A node that is called down may only lack its daemon. The kernel finds out, and fails the requests if nobody is there.
	for key := range b.conns.Range {
		c := key.(*net.TCPConn)
		_ = c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second}) // fails if closed meanwhile
		_ = setUserTimeout(c, lostSilence)
	}
}

// release is called after each request. A task that is to stop waits for its last connection.
func (b *backend) release() {
	if !b.retired.Load() {
		return
	}
	b.http1.closeIdle(0)
	if transport := b.http2.Load(); transport != nil {
		transport.CloseIdleConnections()
	}
}

// watchedConn reports each Close.
type watchedConn struct {
	*net.TCPConn
	closed func()
}

// Close closes the connection.
func (c *watchedConn) Close() error {
	c.closed()
	return c.TCPConn.Close()
}

// setUserTimeout has the kernel end a connection whose peer takes nothing for so long.
func setUserTimeout(c syscall.Conn, d time.Duration) error {
	return withFD(c, func(fd int) error {
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

func withFD(c syscall.Conn, f func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}
