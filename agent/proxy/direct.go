package proxy

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// direct is an http.RoundTripper for HTTP/1.1. Unlike http.Transport it sends a path as it came, and takes an answer whatever becomes of
// the upload.
type direct struct {
	dial    func(context.Context) (*watchedConn, error)
	timeout time.Duration

	mu     sync.Mutex
	idle   []*directConn // in the order of their return
	expiry *time.Timer   // nil: none is running
}

type directConn struct {
	*watchedConn
	limit io.LimitedReader // bounds the header
	r     *bufio.Reader
	w     *bufio.Writer
	// idleSince is when the last response began. The task's keep-alive timeout may run from then, while a slow client still reads.
	idleSince time.Time
}

// RoundTrip implements http.RoundTripper.
func (d *direct) RoundTrip(req *http.Request) (*http.Response, error) {
	if c := d.take(); c != nil {
		resp, err := d.exchange(c, req)
		if err == nil || !harmless(req) || c.limit.N != maxHeaderBytes || os.IsTimeout(err) || req.Context().Err() != nil {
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

// harmless reports whether a request may reach a second task.
func harmless(req *http.Request) bool {
	return req.ContentLength == 0 && (req.Method == http.MethodGet || req.Method == http.MethodHead || req.Method == http.MethodOptions)
}

func (d *direct) exchange(c *directConn, req *http.Request) (*http.Response, error) {
	b := &directBody{pool: d, conn: c, call: call{conn: c, req: req, timeout: d.timeout}}
	b.unwatch = context.AfterFunc(req.Context(), func() { c.Close() })
	c.limit.N = maxHeaderBytes
	resp, err := b.call.ask()
	if err != nil {
		b.Close()
		return nil, err
	}
	c.limit.N = math.MaxInt64
	c.idleSince = time.Now()
	if resp.StatusCode == http.StatusSwitchingProtocols {
		resp.Body = upgradedConn{c, c.r} // the end of the request's context closes it at the latest
		return resp, nil
	}
	b.from, b.keep = resp.Body, !resp.Close
	b.resetEnds = req.Body != nil && resp.StatusCode >= http.StatusMultipleChoices && resp.ContentLength < 0 && resp.TransferEncoding == nil
	resp.Body = b
	return resp, nil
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

// take returns the connection that was used last; nil if there is none, or it is spoilt or too old.
func (d *direct) take() (c *directConn) {
	d.mu.Lock()
	if n := len(d.idle); n > 0 {
		c = d.idle[n-1]
		d.idle = slices.Delete(d.idle, n-1, n)
	}
	d.mu.Unlock()

	// The expiry timer only frees resources, and can be a whole period late.
	if c != nil && (time.Since(c.idleSince) >= backendIdle || !c.silent()) {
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
	d.idle = append(d.idle, c)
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
	from    io.Reader // its Close would read all of it
	pool    *direct
	conn    *directConn // nil after Close
	call    call
	unwatch func() bool
	keep    bool
	ended   bool
	// resetEnds is for a refusal that only the end of the connection ends. That is a reset if the task has left the upload unread.
	resetEnds bool
}

// Read implements io.Reader.
func (b *directBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if b.resetEnds && errors.Is(err, syscall.ECONNRESET) {
		err = io.EOF
	}
	if err == io.EOF && !b.ended {
		// A client may leave once it has its answer and has sent its body. The task still gets the rest of that.
		b.ended = b.unwatch()
	}
	return n, err
}

// Close implements io.Closer.
func (b *directBody) Close() error {
	c := b.conn
	b.conn = nil
	if c == nil || b.ended && b.keep && b.call.sent() && b.pool.put(c) {
		return nil
	}
	b.unwatch()
	return c.Close()
}
