package proxy

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// response notes what the client is sent, and fits the header to the client's version of HTTP.
type response struct {
	http.ResponseWriter
	status int
	bytes  int64

	editHeader func(status int) // nil: the route has no response-headers

	// Of a request that is passed on.
	in        *http.Request
	upload    *requestBody // nil: there is none
	upgrade   []string     // the protocols that the task demands
	continued bool
}

// Unwrap is for http.ResponseController.
func (r *response) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) {
	switch {
	case r.in == nil:
	case status < http.StatusOK:
		if !r.in.ProtoAtLeast(1, 1) || status == http.StatusContinue && r.continued { // a client of HTTP/1.0 would take it for the answer
			return
		}
		r.continued = r.continued || status == http.StatusContinue
	case r.in.ProtoMajor == 1:
		if r.upload != nil && !r.upload.arrived() {
			closeUnread(r.ResponseWriter)
		}
		if r.upgrade != nil {
			r.Header()["Upgrade"] = r.upgrade
			r.Header().Add("Connection", "Upgrade")
		}
	}
	if r.editHeader != nil {
		r.editHeader(status)
	}
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// closeUnread makes this answer the last of its connection, whose rest may be a body and no request. net/http closes with care for such
// a rest only when a MaxBytesReader has overflowed.
func closeUnread(w http.ResponseWriter) {
	_, _ = io.Copy(io.Discard, http.MaxBytesReader(w, io.NopCloser(strings.NewReader(".")), 0))
}

// webSocketFields are the names that net/http spells otherwise than RFC 6455. Some devices compare them exactly.
var webSocketFields = []string{"Sec-WebSocket-Key", "Sec-WebSocket-Version", "Sec-WebSocket-Protocol", "Sec-WebSocket-Extensions", "Sec-WebSocket-Accept"}

// moveWebSocketFields gives them their usual spelling.
func moveWebSocketFields(to, from http.Header) {
	for _, name := range webSocketFields {
		if values := from.Values(name); values != nil {
			from.Del(name)
			to[name] = values
		}
	}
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
	if r.editHeader != nil {
		r.editHeader(r.status)
	}
	return upgradedConn{c, io.MultiReader(io.LimitReader(buffered, int64(buffered.Reader.Buffered())), c)}, buffered, nil
}

type upgradedConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (c upgradedConn) Read(p []byte) (int, error) { return c.from.Read(p) }

// CloseWrite passes the end of the other side's data on.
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
