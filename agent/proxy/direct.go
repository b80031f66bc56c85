package proxy

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// direct is an http.RoundTripper for a plain GET by HTTP/1.1. It writes and reads in the caller's goroutine, where http.Transport
// passes each request through two more, which only bodies and upgrades need.
type direct struct {
	dial    func(context.Context) (*watchedConn, error)
	timeout time.Duration

	mu     sync.Mutex
	idle   []*directConn // the oldest first
	expiry *time.Timer   // nil: none is running
}

type directConn struct {
	*watchedConn
	limit     io.LimitedReader // bounds the header
	r         *bufio.Reader
	w         *bufio.Writer
	idleSince time.Time
}

// RoundTrip implements http.RoundTripper.
func (d *direct) RoundTrip(req *http.Request) (*http.Response, error) {
	if c := d.take(); c != nil {
		resp, err := d.exchange(c, req)
		if err == nil || c.limit.N != maxHeaderBytes || os.IsTimeout(err) || req.Context().Err() != nil {
			return resp, err
		}
		// The task closed the connection while the request was on its way.
	}
	conn, err := d.dial(req.Context())
	if err != nil {
		return nil, err
	}
	c := &directConn{watchedConn: conn, limit: io.LimitedReader{R: conn}, w: bufio.NewWriter(conn)}
	c.r = bufio.NewReader(&c.limit)
	return d.exchange(c, req)
}

func (d *direct) exchange(c *directConn, req *http.Request) (*http.Response, error) {
	unwatch := context.AfterFunc(req.Context(), func() { c.Close() })
	if d.timeout > 0 {
		_ = c.SetReadDeadline(time.Now().Add(d.timeout)) // on a closed connection the read fails too
	}
	resp, err := c.ask(req)
	if err != nil {
		unwatch()
		c.Close()
		return nil, err
	}
	_ = c.SetReadDeadline(time.Time{})
	resp.Body = &directBody{from: resp.Body, pool: d, conn: c, unwatch: unwatch, keep: !resp.Close}
	return resp, nil
}

// ask returns the final response, and passes on those before it, such as 103 Early Hints.
func (c *directConn) ask(req *http.Request) (*http.Response, error) {
	c.limit.N = maxHeaderBytes
	if err := errors.Join(req.Write(c.w), c.w.Flush()); err != nil {
		return nil, err
	}
	for {
		resp, err := http.ReadResponse(c.r, req)
		switch {
		case err != nil:
			return nil, err
		case resp.StatusCode >= http.StatusOK:
			c.limit.N = math.MaxInt64
			return resp, nil
		case resp.StatusCode < http.StatusContinue || resp.StatusCode == http.StatusSwitchingProtocols:
			return nil, errNoAnswer
		}
		if trace := httptrace.ContextClientTrace(req.Context()); trace != nil && trace.Got1xxResponse != nil {
			if err := trace.Got1xxResponse(resp.StatusCode, textproto.MIMEHeader(resp.Header)); err != nil {
				return nil, err
			}
		}
	}
}

// silent reports whether the task has neither closed the connection nor sent anything beyond its last response, which would pass
// for the response to another client.
func (c *directConn) silent() bool {
	return c.r.Buffered() == 0 && withFD(c, func(fd int) error {
		var b [1]byte
		_, err := unix.Read(fd, b[:])
		return err
	}) == unix.EAGAIN
}

// take returns the connection that was used last; nil if there is none, or it is spoilt.
func (d *direct) take() (c *directConn) {
	d.mu.Lock()
	if n := len(d.idle); n > 0 {
		c = d.idle[n-1]
		d.idle = slices.Delete(d.idle, n-1, n)
	}
	d.mu.Unlock()
	if c != nil && !c.silent() {
		c.Close()
		return nil
	}
	return c
}

// put reports whether there was room for the connection.
func (d *direct) put(c *directConn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.idle) == maxIdle {
		return false
	}
	c.idleSince, d.idle = time.Now(), append(d.idle, c)
	if d.expiry == nil {
		d.expiry = time.AfterFunc(backendIdle, func() { d.closeIdle(backendIdle) })
	}
	return true
}

// closeIdle closes the connections that have been idle for at least age.
func (d *direct) closeIdle(age time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for ; n < len(d.idle) && time.Since(d.idle[n].idleSince) >= age; n++ {
		d.idle[n].Close()
	}
	if d.idle = slices.Delete(d.idle, 0, n); len(d.idle) > 0 {
		d.expiry.Reset(backendIdle)
	} else {
		d.expiry = nil
	}
}

// directBody gives its connection back if it was read to the end.
type directBody struct {
	from        io.Reader // its Close would read all of it
	pool        *direct
	conn        *directConn // nil after Close
	unwatch     func() bool
	keep, ended bool
}

// Read implements io.Reader.
func (b *directBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	b.ended = err == io.EOF
	return n, err
}

// Close implements io.Closer.
func (b *directBody) Close() error {
	c := b.conn
	if b.conn = nil; c == nil || b.unwatch() && b.ended && b.keep && b.pool.put(c) {
		return nil
	}
	return c.Close()
}
