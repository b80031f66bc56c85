package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directConn reads and writes a TCP socket without notifying Go's scheduler, which is safe because the socket never blocks. Each ordinary
// system call of an idle process wakes the runtime's monitor thread, and for a heartbeat that costs more than the call.
type directConn struct {
	net.Conn
	socket syscall.RawConn
}

// direct returns c itself if it has no socket.
func direct(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		if socket, err := tcp.SyscallConn(); err == nil {
			return directConn{c, socket}
		}
	}
	return c
}

// NetConn returns the TCP connection, for its socket options.
func (c *Conn) NetConn() net.Conn {
	if d, ok := c.Conn.NetConn().(directConn); ok {
		return d.Conn
	}
	return c.Conn.NetConn()
}

// Read implements net.Conn.
func (c directConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.call("read", c.socket.Read, unix.SYS_READ, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn. Writes at the same time may mix; TLS makes none.
func (c directConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.call("write", c.socket.Write, unix.SYS_WRITE, p[written:])
		written += n
	}
	return written, err
}

// call makes one system call when the socket is ready for it. Its errors are those of package net.
func (c directConn) call(op string, whenReady func(func(fd uintptr) bool) error, number uintptr, p []byte) (int, error) {
	var n uintptr
	var errno unix.Errno
	err := whenReady(func(fd uintptr) bool {
		for errno = unix.EINTR; errno == unix.EINTR; {
			n, _, errno = unix.RawSyscall(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
		}
		return errno != unix.EAGAIN
	})
	if failed, ok := err.(*net.OpError); ok { // closed, or past the deadline
		err = failed.Err
	} else if err == nil && errno != 0 {
		err = os.NewSyscallError(op, errno)
	}
	if err != nil {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
	}
	return int(n), nil
}
