package overlay

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// TestBridgeFollowsTheHostsMTU changes the MTU under running containers. No packet is large, so no ICMP error can help.
func TestBridgeFollowsTheHostsMTU(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	usual, narrow := dualBridge("1"), dualBridge("2")
	narrow.MTU = 1300
	l.must(h.SetBridges(t.Context(), []Bridge{usual, narrow}))
	leg := dualLeg(usual, 2)
	leg.Ports = []HostPort{{HostIP: addr("0.0.0.0"), Published: 8080, Target: 80, Protocol: "tcp"}}
	onUsual := l.sandbox(h, Sandbox{ID: "a", Bridges: []BridgeLeg{leg}})
	neighbour := l.sandbox(h, Sandbox{ID: "b", Bridges: []BridgeLeg{dualLeg(usual, 3)}})
	onNarrow := l.sandbox(h, Sandbox{ID: "c", Bridges: []BridgeLeg{dualLeg(narrow, 2)}})
	l.serve(onUsual, "a", 80)
	l.serve(l.cl, "world", 80)

	largestPacket := func(f *flow, err error) (size int) {
		l.must(err)
		defer f.Close()
		raw, err := f.Conn.(*net.TCPConn).SyscallConn()
		l.must(err)
		l.must(raw.Control(func(fd uintptr) { size, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG) }))
		l.must(err)
		const headers = 52 // of IPv4, and TCP with timestamps
		return size + headers
	}
	host := l.conn(h.ns)
	for _, mtu := range []int{1400, 1500} {
		l.must(host.SetMTU(mustLink(t, host, "eth0"), mtu))
		for way, size := range map[string]struct{ got, want int }{
			"out":                {largestPacket(open(onUsual, "tcp4", clientAddr+":80")), mtu},
			"in":                 {largestPacket(open(l.cl, "tcp4", "192.0.2.1:8080")), mtu},
			"within the bridge":  {largestPacket(open(neighbour, "tcp4", "172.31.1.2:80")), 1500},
			"with an MTU option": {largestPacket(open(onNarrow, "tcp4", clientAddr+":80")), 1300},
		} {
			if size.got != size.want {
				t.Errorf("host with MTU %d, %s: packets of %d bytes, want %d", mtu, way, size.got, size.want)
			}
		}
	}
	l.nothingFound(h, "with the clamp")
}
