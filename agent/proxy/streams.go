package proxy

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

// requestBody limits a body in size and in its pauses. The transport reads it in a goroutine that may outlive the handler.
type requestBody struct {
	from  io.ReadCloser
	limit int64         // 0: none
	pause time.Duration // 0: any
	http2 bool

	mu      sync.Mutex
	control *http.ResponseController // nil after the handler
	touched bool
	read    int64
	// end is what ended the body. The transport reads once more after the last byte, when the server may have closed it.
	end error
}

// Read implements io.Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	if err := b.begin(); err != nil {
		return 0, err
	}
	n, err := b.from.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.http2 && b.pause > 0 && b.control != nil { // there the deadline also runs while the task is slow to read
		_ = b.control.SetReadDeadline(time.Time{})
	}
	switch b.read += int64(n); {
	case b.end != nil:
	case b.limit > 0 && b.read > b.limit:
		n, b.end = 0, errBodySize
	case err == nil || err == io.EOF:
		b.end = err
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.end = errBodyStalls
	default:
		b.end = errBodyBroken
	}
	return n, b.end
}

func (b *requestBody) begin() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.touched = true
	switch {
	case b.end != nil:
		return b.end
	case b.control == nil:
		return http.ErrBodyReadAfterClose
	case b.pause > 0:
		_ = b.control.SetReadDeadline(time.Now().Add(b.pause)) // on a closed connection the read fails too
	case !b.http2:
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return nil
}

// Close keeps a body that was not touched for the next task. Otherwise it ends a Read on an HTTP/2 stream, for which the transport waits.
func (b *requestBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.touched || !b.http2 {
		return nil
	}
	b.end = cmp.Or(b.end, http.ErrBodyReadAfterClose)
	return b.from.Close()
}

// touch notes that the request has reached a task.
func (b *requestBody) touch() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.touched = true
}

func (b *requestBody) untouched() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.touched
}

// fault returns what was wrong with the body, or nil.
func (b *requestBody) fault() *refusal {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, _ := b.end.(*refusal)
	return r
}

func (b *requestBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.control = nil
}

// response notes what the client is sent.
type response struct {
	http.ResponseWriter
	status int
	bytes  int64
}

// Unwrap is for http.ResponseController.
func (r *response) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *response) Write(p []byte) (int, error) {
	n, err := r.ResponseWriter.Write(p)
	r.bytes += int64(n)
	return n, err
}

// Hijack keeps the bytes that a client sent right behind its upgrade request; httputil would drop them.
func (r *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, buffered, err := http.NewResponseController(r.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	r.status = http.StatusSwitchingProtocols
	return upgradedConn{c, io.MultiReader(io.LimitReader(buffered, int64(buffered.Reader.Buffered())), c)}, buffered, nil
}

type upgradedConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (c upgradedConn) Read(p []byte) (int, error) { return c.from.Read(p) }

// CloseWrite passes the end of the task's data on.
func (c upgradedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

const bufferBytes = 32 << 10

// bufferPool is an httputil.BufferPool.
type bufferPool struct{ pool sync.Pool }

var buffers = bufferPool{sync.Pool{New: func() any { return new([bufferBytes]byte) }}}

// Get lends a buffer.
func (p *bufferPool) Get() []byte { return p.pool.Get().(*[bufferBytes]byte)[:] }

// Put takes it back.
func (p *bufferPool) Put(b []byte) { p.pool.Put((*[bufferBytes]byte)(b)) }
