package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// slowAfter is how much longer than usual a connect may take before the request tries another task.
	slowAfter = 250 * time.Millisecond
	// maxDetours is how often a request does that without using up the retries of its route.
	maxDetours = 8
)

var errSlow = fmt.Errorf("%w: it is slow to answer", errConnect)

// peer is what the tasks of one node share: if one of them does not answer, the node may be dead.
type peer struct {
	slowAt atomic.Pointer[time.Time]
	usual  atomic.Int64 // how long the last connect took, in nanoseconds

	leeway time.Duration // added to slowAfter; only tests set it
}

func (p *peer) slow() bool {
	at := p.slowAt.Load()
	return at != nil && time.Since(*at) < failingFor
}

// dial gives up early, unless the node is known to be slow: then the request has no better task.
func (b *backend) dial(ctx context.Context) (*watchedConn, error) {
	type result struct {
		conn *watchedConn
		err  error
	}
	done, left := make(chan result), make(chan struct{})
	defer close(left)
	go func() { // it goes on without the request, to find out whether the node is far or dead
		c, err := b.connect()
		select {
		case done <- result{c, err}:
		case <-left:
			if err == nil {
				c.Close()
			}
		}
	}()
	var slow <-chan time.Time
	if !b.node.slow() {
		slow = time.After(slowAfter + b.node.leeway + 2*time.Duration(b.node.usual.Load()))
	}
	select {
	case r := <-done:
		return r.conn, r.err
	case <-slow:
		b.node.slowAt.Store(new(time.Now()))
		return nil, errSlow
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", errConnect, ctx.Err())
	}
}

func (b *backend) connect() (*watchedConn, error) {
	dialer, began := net.Dialer{Timeout: dialTimeout}, time.Now()
	c, err := dialer.DialTCP(context.Background(), "tcp", netip.AddrPort{}, b.addr)
	if err != nil {
		if b.failedAt.Store(new(time.Now())); time.Since(began) >= dialTimeout {
			b.node.slowAt.Store(new(time.Now()))
		}
		return nil, fmt.Errorf("%w: %w", errConnect, err)
	}
	b.node.usual.Store(int64(time.Since(began)))
	b.reached.Store(true)
	b.failedAt.Store(nil)
	b.conns.Store(c, nil)
	return &watchedConn{TCPConn: c, closed: func() { b.conns.Delete(c) }}, nil
}

// isSilent reports whether a task has neither taken nor refused a connection. Its machine may have paused, so the request is held.
func isSilent(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && errors.Is(err, errConnect) && (failure.Timeout() || errors.Is(err, syscall.EHOSTUNREACH))
}
