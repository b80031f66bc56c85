package unread

import (
	"io"
	"math"
	"sync/atomic"
)

// Body is a request's body that is charged to its connection.
type Body struct {
	conn      *Conn
	stream    io.ReadCloser
	onDrop    func()
	isDropped atomic.Bool
	isClosed  atomic.Bool

	// Under the lock of conn.
	remaining  int64 // of its length
	mayHold    int64 // the most that the server can have buffered for it
	awaitsData bool
}

// Open charges a stream until the body is closed. A negative length is unknown.
// If the budget drops the body, it calls onDrop from any goroutine, and closes the stream, which frees the server's buffer.
func (c *Conn) Open(stream io.ReadCloser, length int64, onDrop func()) *Body {
	body := &Body{conn: c, stream: stream, onDrop: onDrop, remaining: length}
	if length < 0 {
		body.remaining = math.MaxInt64
	}

	c.Budget.countBodies(c, 1)
	c.update(func() {
		body.setMayHold(c.recent())
		c.bodies = append(c.bodies, body)
	})
	return body
}

func (b *Body) setMayHold(bytes int64) {
	b.mayHold = max(0, min(bytes, b.remaining, StreamWindow))
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	b.awaitData()
	n, err := b.stream.Read(p)

	c := b.conn
	c.update(func() {
		c.balance -= int64(n)
		b.remaining -= int64(n)
		if err != nil {
			b.remaining = 0
		}

		mayHold := b.mayHold - int64(n)
		if n < len(p) { // it has emptied the server's buffer
			mayHold = min(mayHold, c.recent())
		}
		b.setMayHold(mayHold)
	})
	return n, err
}

// awaitData is the only time in which a body costs nothing. A read of no bytes blocks just while the server's buffer is empty.
// A real one also waits for the connection's goroutine, so on a busy node, full bodies spend most of their time in it.
func (b *Body) awaitData() {
	c := b.conn
	var receivedBefore int64
	c.update(func() {
		b.awaitsData = true
		receivedBefore = c.received
	})

	_, _ = b.stream.Read(nil) // the next read has the error too

	c.update(func() {
		b.awaitsData = false
		meanwhile := min(c.received-receivedBefore, c.recent())
		b.setMayHold(b.mayHold + meanwhile)
	})
}

// Close implements io.Closer. It may be called again, and during a Read.
func (b *Body) Close() error {
	if b.isClosed.Swap(true) {
		return nil
	}

	b.conn.update(func() { b.conn.remove(b) })
	b.conn.Budget.countBodies(b.conn, -1)
	b.conn.Budget.releaseAfterBurst()
	return b.stream.Close()
}

// IsDropped reports whether the budget has taken the body's memory back.
func (b *Body) IsDropped() bool { return b.isDropped.Load() }
