package probe

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// tap sees the pings that come out of the tunnel, before the host's firewall does. That tells a host which only drops pings from one
// whose tunnel is blocked. The zero value is closed.
type tap struct {
	fd     int
	device int // 0: closed
}

// tapBound is how many packets one call of senders reads, so that a flood cannot hold it.
const tapBound = 4096

// open starts to listen on a device, unless it does already.
func (t *tap) open(ns Namespace, device int) error {
	if t.device == device {
		return nil
	}
	t.close()
	return ns.Do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return fmt.Errorf("open a packet socket: %w", err)
		}
		onlyICMP := []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 9}, // the protocol in the IPv4 header
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.IPPROTO_ICMP, Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: echoSize},
			{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		}
		err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(onlyICMP)), Filter: &onlyICMP[0]})
		if err == nil {
			ipv4 := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP))
			err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: ipv4, Ifindex: device})
		}
		if err != nil {
			unix.Close(fd)
			return fmt.Errorf("listen on the mesh device: %w", err)
		}
		*t = tap{fd: fd, device: device}
		return nil
	})
}

func (t *tap) close() {
	if t.device != 0 {
		unix.Close(t.fd)
		*t = tap{}
	}
}

// senders returns the addresses from which something has arrived since the last call.
func (t *tap) senders() map[netip.Addr]bool {
	if t.device == 0 {
		return nil
	}
	found := map[netip.Addr]bool{}
	header := make([]byte, 20)
	for range tapBound {
		if n, err := unix.Read(t.fd, header); err != nil || n < len(header) {
			break
		}
		found[netip.AddrFrom4([4]byte(header[12:16]))] = true
	}
	return found
}
