package remote

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// conn is a net.Conn with deadlines and half-close, made of one net.Pipe for each direction.
type conn struct {
	net.Conn          // the caller reads from it
	writer   net.Conn // the caller writes to it

	input  net.Conn // yields what the caller has written
	output net.Conn // takes what the caller will read

	failure   error // is read in place of io.EOF; set before output is closed
	closed    chan struct{}
	closeOnce sync.Once
}

func newConn() *conn {
	c := &conn{closed: make(chan struct{})}
	c.Conn, c.output = net.Pipe()
	c.writer, c.input = net.Pipe()
	return c
}

// end tells the caller that no more output follows, and why, if that is a failure.
func (c *conn) end(failure error) {
	c.failure = failure
	_ = c.output.Close()
	_ = c.input.Close()
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == io.EOF && c.failure != nil {
		return n, c.failure
	}
	if err == io.ErrClosedPipe {
		return n, net.ErrClosed
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) { return c.writer.Write(p) }

// CloseWrite ends the input of the other side, which can still answer.
func (c *conn) CloseWrite() error { return c.writer.Close() }

func (c *conn) Close() error {
	c.closeOnce.Do(func() { close(c.closed) })
	return errors.Join(c.Conn.Close(), c.writer.Close())
}

func (c *conn) SetWriteDeadline(t time.Time) error { return c.writer.SetWriteDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t) // It fails only after CloseWrite, when reading goes on.
	return c.SetReadDeadline(t)
}
