package underlay

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	frameHeader = 4 // length, and the node at the far end: two bytes each
	// queued packets and unsent bytes wait for a slow line. More are dropped, which slows their TCP down.
	queued, unsent = 256, 64 << 10
	// stuckAfter ends a connection whose bytes nobody acknowledges, as after a change of address.
	stuckAfter = 4 * time.Second
	// idleAfter ends one that brings nothing. A path that is used has probes.
	idleAfter = time.Minute
)

// stream carries packets over a connection between a node and its relay.
type stream struct {
	frames chan []byte
	end    context.CancelFunc // of a caller's
}

func newStream() *stream { return &stream{frames: make(chan []byte, queued)} }

// put never waits. The stream may be nil.
func (s *stream) put(node uint32, packet []byte) {
	if s == nil {
		return
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, frameHeader+len(packet)), uint32(len(packet))<<16|node)
	select {
	case s.frames <- append(frame, packet...):
	default:
	}
}

// run closes conn when that fails, ctx is done, or take returns false.
func (s *stream) run(ctx context.Context, conn net.Conn, take func(node uint32, packet []byte) bool) error {
	tune(conn)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.write(ctx, conn) })
	g.Go(func() error { return read(conn, take) })
	<-ctx.Done()
	conn.Close()
	return g.Wait()
}

func (s *stream) write(ctx context.Context, conn net.Conn) (err error) {
	for w := bufio.NewWriterSize(conn, 16<<10); err == nil; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case frame := <-s.frames:
			if _, err = w.Write(frame); err == nil && len(s.frames) == 0 {
				err = w.Flush()
			}
		}
	}
	return err
}

func read(conn net.Conn, take func(node uint32, packet []byte) bool) error {
	for buf := make([]byte, 1<<16); ; {
		_ = conn.SetReadDeadline(time.Now().Add(idleAfter)) // fails when the read does
		if _, err := io.ReadFull(conn, buf[:frameHeader]); err != nil {
			return err
		}
		packet, node := buf[:binary.BigEndian.Uint16(buf)], uint32(binary.BigEndian.Uint16(buf[2:]))
		if _, err := io.ReadFull(conn, packet); err != nil {
			return err
		}
		if !take(node, packet) {
			return errors.New("the node may not use this relay")
		}
	}
}

// tune sets what makes a connection only quicker to give up, so a failure does not matter.
func tune(conn net.Conn) {
	if tls, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = tls.NetConn()
	}
	if tcp, ok := conn.(syscall.Conn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(stuckAfter.Milliseconds()))
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsent)
			})
		}
	}
}
