package overlay

import (
	"net"
	"testing"
	"time"

	"skein/overlay/nft"
)

// A node that sent a backend no client does not search its flows when that backend goes, whatever other flows it has.
func TestBystanderSearchesNoFlows(t *testing.T) {
	l, _ := webLab(t, 2)
	h := l.hosts[0]
	both, one := webNetwork(Ready, Ready), webNetwork(Ready, Ready)
	one.Endpoints = one.Endpoints.Without("task2")
	replaceTask2 := func() {
		l.set(h, []Network{both}, webMesh(1, 2))
		l.set(h, []Network{webNetwork(Ready, Draining)}, leaving(webMesh(1), 2))
		l.set(h, []Network{one}, webMesh(1))
	}
	searches := func() int { return h.host.NFT.Searches() + h.networks.routers[both.ID].nft.Searches() }
	l.set(h, []Network{one}, webMesh(1))
	l.onto(l.cl, "tcp4", "192.0.2.1:8080", "task1")
	l.onto(l.cl, "udp6", "[2001:db8:1::1]:8080", "task1")
	l.onto(l.box(1), "tcp4", "10.10.0.2:80", "task1")
	replaceTask2() // This completes the ledgers, in case a flow was older than they.
	before := searches()
	replaceTask2()
	if n := searches() - before; n != 0 {
		t.Errorf("%d searches for a backend without flows", n)
	}

	l.set(h, []Network{both}, webMesh(1, 2))
	held := l.heldFlows()
	replaceTask2()
	for name, f := range held {
		if f.listen(5*time.Second) == nil {
			t.Errorf("%s: the client of a backend in the ledger was not told", name)
		}
	}
}

func TestFlowsOfFormerGatewaysAreForgotten(t *testing.T) {
	l := newLab(t, 2)
	h, box := l.hosts[1], webSandbox(2)
	networks := []Network{webNetwork(Ready, Ready)}
	l.setAll(networks, webMesh(2))
	l.must(h.ns.Sysctl(map[string]string{"netfilter/nf_conntrack_udp_timeout": "600"}))
	flows := func() (n int) {
		_, err := h.host.NFT.EndAnyFlows(func(f nft.Flow) bool {
			if f.Backend == box.Gateway4 || f.Backend == box.Gateway6 {
				n++
			}
			return false
		})
		l.must(err)
		return n
	}
	for _, c := range []struct {
		when string
		then func()
	}{
		{"after a while", func() { h.forgetOldGateways(time.Now().Add(forgetGatewaysAfter)) }},
		{"after a restart", func() {
			h.Close()
			h.Driver = l.driver(2, nil)
			l.set(h, networks, webMesh(2))
		}},
		{"when the address is used again", func() { l.sandbox(h, box) }},
	} {
		stop := l.serve(l.sandbox(h, box), "task2", 80)
		l.onto(l.cl, "udp4", "192.0.2.1:8080", "task2")
		l.onto(l.cl, "udp6", "[2001:db8:1::1]:8080", "task2")
		stop()
		l.must(h.RemoveSandbox(t.Context(), box.ID))
		if flows() == 0 {
			t.Fatalf("%s: the removal itself has searched for the flows", c.when)
		}
		c.then()
		if n := flows(); n != 0 {
			t.Errorf("%s: %d flows are left", c.when, n)
		}
	}
}

func TestFlowOfAFormerGatewayDoesNotLeaveTheNode(t *testing.T) {
	l := newLab(t, 2)
	h, box := l.hosts[1], webSandbox(2)
	l.setAll([]Network{webNetwork(Ready, Ready)}, webMesh(2))
	stop := l.serve(l.sandbox(h, box), "task2", 80)
	client := l.onto(l.cl, "udp4", "192.0.2.1:8080", "task2")
	stop()
	l.must(h.RemoveSandbox(t.Context(), box.ID))
	l.must(h.reaper.WaitAll(t.Context()))

	// The node's default route leads to the switch, which takes the container's address.
	l.address(l.sw, "br0", box.Gateway4.String()+"/32")
	l.must(l.sw.Sysctl(map[string]string{"ipv4/conf/all/rp_filter": "0", "ipv4/conf/br0/rp_filter": "0"}))
	var outside net.PacketConn
	l.must(l.sw.Do(func() (err error) {
		outside, err = net.ListenPacket("udp4", ":80")
		return err
	}))
	defer outside.Close()
	_, err := client.Write([]byte("private"))
	l.must(err)
	l.must(outside.SetReadDeadline(time.Now().Add(200 * time.Millisecond))) // No event tells that a packet was dropped.
	if _, _, err := outside.ReadFrom(make([]byte, 16)); err == nil {
		t.Error("a packet for a removed container left by the default route")
	}
}
