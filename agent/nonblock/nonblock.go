// Package nonblock reads and writes TCP sockets without notifying Go's scheduler, which is safe because they never block. An ordinary
// system call wakes the runtime's monitor thread, which may then hand the processor to another thread. For a heartbeat or a small HTTP
// request that costs more than the call. Used by agent/transport and agent/proxy.
package nonblock

import (
	"io"
	"net"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Conn is a TCP connection whose Read and Write have the results of package net's.
type Conn struct{ *net.TCPConn }

// Read implements net.Conn.
func (c Conn) Read(p []byte) (int, error) {
	n, err := c.transfer("read", unix.SYS_READ, p)
	if n == 0 && err == nil && len(p) > 0 {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c Conn) Write(p []byte) (int, error) { return c.transfer("write", unix.SYS_WRITE, p) }

// transfer reads once, or writes all of p.
func (c Conn) transfer(op string, call uintptr, p []byte) (int, error) {
	socket, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	t := transfer{call: call, rest: p}
	if call == unix.SYS_READ {
		err = socket.Read(t.try)
	} else {
		err = socket.Write(t.try)
	}
	if failed, ok := err.(*net.OpError); ok { // closed, or past the deadline
		err = failed.Err
	} else if t.errno != 0 {
		err = os.NewSyscallError(op, t.errno)
	}
	if err != nil {
		err = &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
	}
	return len(p) - len(t.rest), err
}

type transfer struct {
	call  uintptr
	rest  []byte
	errno unix.Errno
}

// try reports whether the transfer is over. If not, it is called again when the socket is ready.
func (t *transfer) try(fd uintptr) bool {
	for len(t.rest) > 0 {
		n, _, errno := unix.RawSyscall(t.call, fd, uintptr(unsafe.Pointer(&t.rest[0])), uintptr(len(t.rest)))
		switch errno {
		case unix.EINTR:
		case unix.EAGAIN:
			return false
		case 0:
			if t.rest = t.rest[n:]; t.call == unix.SYS_READ {
				return true
			}
		default:
			t.errno = errno
			return true
		}
	}
	return true
}
