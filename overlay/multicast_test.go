package overlay

import (
	"net"
	"testing"
	"time"
)

// Bridges do not snoop, so a member of a group is reached without any querier or report.
func TestBridgeCarriesMulticast(t *testing.T) {
	l := newLab(t, 1)
	h, bridge := l.hosts[0], dualBridge("1")
	l.must(h.SetBridges(t.Context(), []Bridge{bridge}))
	sender := l.sandbox(h, Sandbox{ID: "a", Bridges: []BridgeLeg{dualLeg(bridge, 2)}})
	member := l.sandbox(h, Sandbox{ID: "b", Bridges: []BridgeLeg{dualLeg(bridge, 3)}})
	for network, ip := range map[string]string{"udp4": "239.1.2.3", "udp6": "ff15::123"} {
		group := &net.UDPAddr{IP: net.ParseIP(ip), Port: 5000}
		var in, out *net.UDPConn
		l.must(member.Do(func() (err error) { in, err = net.ListenMulticastUDP(network, nil, group); return err }))
		defer in.Close()
		l.must(sender.Do(func() (err error) { out, err = net.DialUDP(network, nil, group); return err }))
		defer out.Close()
		_, err := out.Write([]byte("hello"))
		l.must(err)
		l.must(in.SetReadDeadline(time.Now().Add(10 * time.Second)))
		got := make([]byte, 16)
		if n, err := in.Read(got); err != nil || string(got[:n]) != "hello" {
			t.Errorf("group %s: read %q, %v", ip, got[:n], err)
		}
	}
}
