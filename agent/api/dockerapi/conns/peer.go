package conns

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime/backoff"
)

// hangupEvery is how often a hijacked connection, whose input may wait for the process to read it, is looked at for a client that is gone.
const hangupEvery = 5 * time.Second

// WatchHangup cancels when the client has gone altogether. The end of its input alone means little (echo x | docker run -i), and a write that
// would fail may not come for days. While somebody else may be reading, until ended is closed, the socket is polled; from then on the kernel
// reports it. It runs until ctx is done and the connection closed.
func WatchHangup(ctx context.Context, c net.Conn, reading bool, ended <-chan struct{}, cancel context.CancelFunc) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return
	}
	tick := time.NewTicker(hangupEvery)
	defer tick.Stop()
	for reading {
		select {
		case <-ctx.Done():
			return
		case <-ended:
			reading = false
			continue
		case <-tick.C:
		}
		gone := false
		if err := raw.Control(func(fd uintptr) { gone = hungUp(fd) }); gone || err != nil {
			cancel()
			return
		}
	}
	_ = raw.Read(hungUp) // ends with the connection too
	cancel()
}

// AllowHalfClose returns a request's context for a stream. net/http cancels a request at the end of the input, which a client may send before
// the connection is hijacked. The new context ends when the client is gone or the listener closed. Call cancel when the handler returns.
func (c *Conn) AllowHalfClose(request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(request))
	stopShutdown := context.AfterFunc(c.shutdown, cancel)
	stopWatch := context.AfterFunc(request, func() { WatchHangup(ctx, c, true, nil, cancel) })
	return ctx, func() {
		stopShutdown()
		stopWatch()
		cancel()
	}
}

// hungUp tells whether both directions of a connection are closed by the other side. Hang-up and error are always reported.
func hungUp(fd uintptr) bool {
	p := []unix.PollFd{{Fd: int32(fd)}}
	n, err := unix.Poll(p, 0)
	return err == nil && n > 0 && p[0].Revents&(unix.POLLHUP|unix.POLLERR) != 0
}

// HasHungUp reports whether the client has closed a connection altogether. It is false for one that was closed on this side.
func HasHungUp(c net.Conn) (gone bool) {
	control(c, func(fd uintptr) { gone = hungUp(fd) })
	return gone
}

// AwaitSent returns when all that was written to a TCP connection has left this machine, the client is gone, or ctx is done. Call it before
// closing: the kernel gives up on a closed connection whose reader stalls for some minutes. It has no event for this, so it is polled.
func AwaitSent(ctx context.Context, c net.Conn) {
	pauses := backoff.Doubling{First: time.Millisecond, Max: time.Second}
	for {
		unsent := 0 // stays so on any error, as for a unix socket
		control(c, func(fd uintptr) { unsent, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) })
		if unsent == 0 || HasHungUp(c) || backoff.Sleep(ctx, pauses.Next()) != nil {
			return
		}
	}
}

// control calls f with the descriptor of a connection, unless it has none or is closed.
func control(c net.Conn, f func(fd uintptr)) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := sc.SyscallConn(); err == nil {
		_ = raw.Control(f)
	}
}

// readWait bounds how long output waits for a client to read the header before it.
const readWait = time.Second

// AwaitRead returns when the peer of a unix socket has read all that was written. docker-py drops output that it reads together with the
// header. The kernel has no event for this, so it is polled.
func AwaitRead(c net.Conn) {
	sc, ok := c.(syscall.Conn)
	if !ok || c.LocalAddr().Network() != "unix" {
		return
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return
	}
	end := time.Now().Add(readWait)
	pauses := backoff.Doubling{First: 50 * time.Microsecond, Max: 5 * time.Millisecond}
	for time.Now().Before(end) {
		unread := 0 // stays so on any error
		_ = raw.Control(func(fd uintptr) { unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
		if unread == 0 {
			return
		}
		time.Sleep(pauses.Next())
	}
}
