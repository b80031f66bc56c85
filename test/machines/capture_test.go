package machines

import (
	"bytes"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// packets counts what a capture has seen.
type packets struct {
	readable  int // have the marker in plain text
	vxlan     int
	wireGuard int
}

func (p *packets) count(packet []byte, marker string) {
	if bytes.Contains(packet, []byte(marker)) {
		p.readable++
	}
	isUDP := len(packet) > 28 && packet[0] == 0x45 && packet[9] == unix.IPPROTO_UDP
	if !isUDP {
		return
	}
	switch binary.BigEndian.Uint16(packet[22:]) {
	case 4789:
		p.vxlan++
	case 51840:
		p.wireGuard++
	}
}

// capture listens on the cables of all machines while a function runs.
func (r *rig) capture(marker string, during func()) (seen packets) {
	allProtocols := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(allProtocols))
	r.check(err)
	defer unix.Close(socket)
	r.check(unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20))
	r.check(unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 10_000}))

	var reader sync.WaitGroup
	var ended atomic.Bool
	defer reader.Wait()
	defer ended.Store(true)
	reader.Go(func() {
		buffer := make([]byte, 1<<17)
		for {
			isDraining := ended.Load()
			n, err := unix.Read(socket, buffer)
			if err == nil {
				seen.count(buffer[:n], marker)
			} else if isDraining && err != unix.EINTR {
				return
			}
		}
	})
	during()
	return
}
