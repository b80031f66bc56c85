package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Port is the socket's netlink port, which the kernel names in its notices of the changes that were made through it.
func (s *Socket) Port() uint32 {
	if a, err := unix.Getsockname(s.fd); err == nil {
		return a.(*unix.SockaddrNetlink).Pid
	}
	return 0
}

// Notice is what the kernel says of a change.
type Notice struct {
	Type uint16
	Port uint32 // of the socket that asked for it; 0: not known
	Body []byte
}

// Listen passes on the notices of some netlink groups until ctx is done. Those that overflow the socket are lost.
func Listen(ctx context.Context, ns *NS, protocol int, groups []int, each func(Notice)) error {
	s, err := OpenSocket(ns, protocol)
	if err != nil {
		return err
	}
	err = unix.SetNonblock(s.fd, true)
	for _, g := range groups {
		err = errors.Join(err, unix.SetsockoptInt(s.fd, unix.SOL_NETLINK, unix.NETLINK_ADD_MEMBERSHIP, g))
	}
	f := os.NewFile(uintptr(s.fd), "netlink")
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })()
	buf := make([]byte, 32<<10)
	for err == nil || errors.Is(err, unix.ENOBUFS) {
		var n int
		n, err = f.Read(buf)
		for b := buf[:n]; len(b) >= unix.NLMSG_HDRLEN; {
			size := int(u32(b[:4]))
			if size < unix.NLMSG_HDRLEN || size > len(b) {
				break
			}
			each(Notice{Type: binary.NativeEndian.Uint16(b[4:]), Port: u32(b[12:16]), Body: b[unix.NLMSG_HDRLEN:size]})
			b = b[min(align(size), len(b)):]
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("listen for network changes: %w", err)
}
