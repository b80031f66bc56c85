package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawSocket is a TCP connection that reads and writes without telling Go's scheduler.
//
// The first ordinary system call of an idle process wakes the runtime's monitor thread, which then polls every 20 µs in case the call
// blocks. That costs more than a heartbeat itself. These calls cannot block: the socket is non-blocking, and Go's poller does the waiting.
type rawSocket struct {
	*net.TCPConn
	raw syscall.RawConn
}

// withRawCalls returns conn as a rawSocket if it is a TCP connection.
func withRawCalls(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	return &rawSocket{TCPConn: tcp, raw: raw}
}

// Read implements net.Conn.
func (s *rawSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	var read int
	var errno syscall.Errno
	err := s.raw.Read(func(fd uintptr) (done bool) {
		read, errno = transfer(syscall.SYS_READ, fd, b)
		return errno != syscall.EAGAIN
	})
	if err != nil || errno != 0 {
		return 0, opError("read", s.LocalAddr(), s.RemoteAddr(), err, errno)
	}
	if read == 0 {
		return 0, io.EOF
	}
	return read, nil
}

// Write implements net.Conn.
func (s *rawSocket) Write(b []byte) (int, error) {
	var written int
	var errno syscall.Errno
	err := s.raw.Write(func(fd uintptr) (done bool) {
		for written < len(b) {
			var n int
			n, errno = transfer(syscall.SYS_WRITE, fd, b[written:])
			if errno != 0 {
				return errno != syscall.EAGAIN
			}
			written += n
		}
		return true
	})
	if err != nil || errno != 0 {
		return written, opError("write", s.LocalAddr(), s.RemoteAddr(), err, errno)
	}
	return written, nil
}

// transfer reads or writes once. b must not be empty.
func transfer(call, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		if errno != syscall.EINTR {
			return int(n), errno
		}
	}
}

// opError returns the error that package net would, for a failed wait or else for a failed call.
func opError(op string, local, remote net.Addr, waitErr error, errno syscall.Errno) error {
	cause := os.NewSyscallError(op, errno)
	if wait, ok := errors.AsType[*net.OpError](waitErr); ok {
		cause = wait.Err
	}
	return &net.OpError{Op: op, Net: local.Network(), Source: local, Addr: remote, Err: cause}
}
