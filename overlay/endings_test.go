package overlay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
	"skein/overlay/nft"
)

// leaving adds tasks of hosts that take no new clients.
func leaving(m Mesh, hosts ...int) Mesh {
	for _, h := range hosts {
		m.PutBackend(webBackend(h, Draining))
	}
	return m
}

// lost adds tasks of hosts that are called down.
func lost(m Mesh, hosts ...int) Mesh {
	for _, h := range hosts {
		m.PutBackend(webBackend(h, Lost))
	}
	return m
}

// onto opens flows until one reaches a task.
func (l *lab) onto(ns *link.NS, network, at, want string) *flow {
	l.t.Helper()
	for range 100 {
		f, err := open(ns, network, at)
		l.must(err)
		if name, _, err := f.ask(); err == nil && name == want {
			l.t.Cleanup(func() { f.Close() })
			return f
		}
		f.Close()
	}
	l.t.Fatalf("no flow to %s reached %s", at, want)
	return nil
}

// listen reads without asking anything: nil when nothing came in time.
func (f *flow) listen(limit time.Duration) error {
	_ = f.SetDeadline(time.Now().Add(limit))
	_, err := f.r.ReadByte()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}

// cut takes a host off the switch.
func (l *lab) cut(host int) {
	l.t.Helper()
	c := l.conn(l.sw)
	port, err := c.Link(fmt.Sprintf("h%d", host))
	l.must(err)
	l.must(c.SetUp(port.Index, false))
}

// heldFlows are connections to task2 on which nothing is said: from outside in both families, from a node, and by VIPs.
func (l *lab) heldFlows() map[string]*flow {
	return map[string]*flow{
		"outside, IPv4":    l.onto(l.cl, "tcp4", "192.0.2.1:8080", "task2"),
		"outside, IPv6":    l.onto(l.cl, "tcp6", "[2001:db8:1::1]:8080", "task2"),
		"from the node":    l.onto(l.hosts[0].ns, "tcp4", "192.0.2.1:8080", "task2"),
		"from localhost":   l.onto(l.hosts[0].ns, "tcp4", "127.0.0.1:8080", "task2"),
		"by the VIP, IPv4": l.onto(l.box(1), "tcp4", "10.10.0.2:80", "task2"),
		"by the VIP, IPv6": l.onto(l.box(1), "tcp6", "[fd12:3456:789a:1::2]:80", "task2"),
	}
}

// Clients that wait for an answer of a backend that is gone are told, though they send nothing.
func TestClientsOfTheGoneAreTold(t *testing.T) {
	l, _ := webLab(t, 2)
	held := l.heldFlows()
	nw := webNetwork(Ready, Draining)
	l.setAll([]Network{nw}, leaving(webMesh(1), 2))
	for name, f := range held {
		if got, _, err := f.ask(); err != nil || got != "task2" {
			t.Errorf("%s: while task2 takes no new clients: %q, %v", name, got, err)
		}
	}
	nw.Endpoints = nw.Endpoints.Without("task2")
	l.set(l.hosts[0], []Network{nw}, webMesh(1))
	for name, f := range held {
		if err := f.listen(5 * time.Second); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: after task2 is gone: %v, want a reset", name, err)
		}
	}
}

// A client that uses the port of a connection that was ended for a new one is served: nothing is left of what told it.
func TestPortOfAnEndedFlowIsFree(t *testing.T) {
	l, _ := webLab(t, 2)
	nw := webNetwork(Ready, Ready)
	var ports []int
	for range 20 { // some of them closed again
		f := l.onto(l.cl, "tcp4", "192.0.2.1:8080", "task2")
		ports = append(ports, f.LocalAddr().(*net.TCPAddr).Port)
		if len(ports)%2 == 0 {
			f.Close()
		}
	}
	nw.Endpoints = nw.Endpoints.Without("task2")
	l.set(l.hosts[0], []Network{nw}, webMesh(1))
	time.Sleep(200 * time.Millisecond) // a moment for answers to what is sent to clients: no event tells that there are none
	for _, port := range ports {
		err := l.cl.Do(func() error {
			d := net.Dialer{Timeout: 3 * time.Second, LocalAddr: &net.TCPAddr{IP: net.ParseIP(clientAddr), Port: port}, Control: func(_, _ string, c syscall.RawConn) error {
				return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
			}}
			c, err := d.Dial("tcp4", "192.0.2.1:8080")
			if err == nil {
				c.Close()
			}
			return err
		})
		if err != nil && !errors.Is(err, syscall.EADDRNOTAVAIL) && !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("from port %d, which was used before: %v", port, err)
		}
	}
}

// What left while no daemon was here is found by the next one.
func TestStraysAreEnded(t *testing.T) {
	l, _ := webLab(t, 2)
	h := l.hosts[0]
	gone, stays := l.onto(l.cl, "tcp4", "192.0.2.1:8080", "task2"), l.onto(l.cl, "tcp4", "192.0.2.1:8080", "task1")
	h.Close()
	h.Driver = l.driver(1, nil)
	nw := webNetwork(Ready, Ready)
	nw.Endpoints = nw.Endpoints.Without("task2")
	l.set(h, []Network{nw}, webMesh(1))
	if err := gone.listen(5 * time.Second); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a flow to a backend that is gone: %v, want a reset", err)
	}
	if got, _, err := stays.ask(); err != nil || got != "task1" {
		t.Errorf("a flow to a backend that is there: %q, %v", got, err)
	}
}

// Flows to a node that is called down go on as long as it answers, and end when it does not.
func TestClientsOfADeadNode(t *testing.T) {
	l, _ := webLab(t, 2)
	h, ctx := l.hosts[0], context.Background()
	held := l.heldFlows()
	l.set(h, []Network{webNetwork(Ready, Lost)}, lost(webMesh(1), 2))
	l.must(h.endLost(ctx))
	for name, f := range held {
		if got, _, err := f.ask(); err != nil || got != "task2" {
			t.Errorf("%s: while only the daemon is away: %q, %v", name, got, err)
		}
	}
	l.cut(2)
	began := time.Now()
	l.must(h.endLost(ctx))
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("it took %v to find out that the node is dead", took)
	}
	for name, f := range held {
		if err := f.listen(5 * time.Second); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: after the node died: %v, want a reset", name, err)
		}
	}
}

// A sender of UDP that goes on from one port while nobody serves it is heard by who comes next, whatever way it takes.
func TestSendersAreHeardByTheNext(t *testing.T) {
	l := newLab(t, 2)
	h, ctx := l.hosts[0], context.Background()
	l.must(h.ns.Sysctl(map[string]string{"ipv4/icmp_ratelimit": "0", "ipv6/icmp/ratelimit": "0", // many are refused at once
		"netfilter/nf_conntrack_udp_timeout": "600"}))
	bridge := dualBridge("1")
	l.must(h.SetBridges(ctx, []Bridge{bridge}))
	published := func(last byte) Sandbox {
		leg := dualLeg(bridge, last, "p")
		leg.Ports = []HostPort{{HostIP: addr("0.0.0.0"), Published: 9001, Target: 80, Protocol: "udp"}, {HostIP: addr("::"), Published: 9001, Target: 80, Protocol: "udp"},
			{HostIP: addr("192.0.2.1"), Published: 9002, Target: 80, Protocol: "udp"}}
		return Sandbox{ID: "p", Bridges: []BridgeLeg{leg}}
	}
	mesh := webMesh(2)
	sink := webBackend(1, Ready)
	sink.ServiceID = "svcsink"
	sink.HostPorts = []PublishedPort{{Protocol: "udp", Published: 8514, Target: 80}}
	mesh.PutBackend(sink)
	idle := Mesh{Services: mesh.Services}
	l.setAll([]Network{webNetwork(Starting, Starting)}, Mesh{}) // nothing is published yet
	for i, h := range l.hosts {
		l.serve(l.sandbox(h, webSandbox(i+1)), fmt.Sprintf("task%d", i+1), 80)
	}
	type sender struct {
		*flow
		way, want string
	}
	var senders []sender
	for _, s := range []struct {
		way         string
		ns          *link.NS
		network, at string
		want        string
	}{
		{"mesh from outside", l.cl, "udp4", "192.0.2.1:8080", "task2"},
		{"mesh from outside, IPv6", l.cl, "udp6", "[2001:db8:1::1]:8080", "task2"},
		{"mesh from the node", h.ns, "udp4", "192.0.2.1:8080", "task2"},
		{"mesh from localhost", h.ns, "udp4", "127.0.0.1:8080", "task2"},
		{"host port from outside", l.cl, "udp4", "192.0.2.1:8514", "task1"},
		{"host port from outside, IPv6", l.cl, "udp6", "[2001:db8:1::1]:8514", "task1"},
		{"host port from localhost", h.ns, "udp4", "127.0.0.1:8514", "task1"},
		{"-p from outside", l.cl, "udp4", "192.0.2.1:9001", "p"},
		{"-p from outside, IPv6", l.cl, "udp6", "[2001:db8:1::1]:9001", "p"},
		{"-p from localhost", h.ns, "udp4", "127.0.0.1:9001", "p"},
		{"-p at one address", l.cl, "udp4", "192.0.2.1:9002", "p"},
		{"VIP", l.box(1), "udp4", "10.10.0.2:80", "task2"},
		{"VIP, IPv6", l.box(1), "udp6", "[fd12:3456:789a:1::2]:80", "task2"},
	} {
		f, err := open(s.ns, s.network, s.at)
		l.must(err)
		defer f.Close()
		senders = append(senders, sender{f, s.way, s.want})
	}
	l.serve(l.cl, "elsewhere", 9001)
	l.spread(h.ns, "udp4", clientAddr+":9001", 1, "")
	for round, last := range []byte{2, 3} {
		together := func(when string, f func(sender) error) {
			var all sync.WaitGroup
			for _, s := range senders { // all go on sending: an entry of one that waits would lapse
				all.Go(func() {
					if err := f(s); err != nil {
						t.Errorf("round %d, %s somebody serves: %s: %v", round+1, when, s.way, err)
					}
				})
			}
			all.Wait()
		}
		together("before", func(s sender) error {
			return s.until(func(_ string, err error) bool { return errors.Is(err, syscall.ECONNREFUSED) })
		})
		l.setAll([]Network{webNetwork(Draining, Ready)}, mesh)
		stop := l.serve(l.sandbox(h, published(last)), "p", 80)
		together("after", func(s sender) error {
			return s.until(func(name string, err error) bool { return err == nil && name == s.want })
		})
		stop()
		l.must(h.RemoveSandbox(ctx, "p"))
		l.setAll([]Network{webNetwork(Starting, Starting)}, idle)
	}
	kept := false
	_, err := h.host.NFT.EndAnyFlows(func(f nft.Flow) bool {
		kept = kept || f.Server == netip.MustParseAddrPort(clientAddr+":9001")
		return false
	})
	if err != nil || !kept {
		t.Errorf("the node's own flow to a port of that number elsewhere is ended: %v", err)
	}
}

// until asks again and again until the outcome is right. A flow that leads nowhere would be kept by that for ever.
func (f *flow) until(right func(name string, err error) bool) error {
	for end := time.Now().Add(20 * time.Second); ; {
		name, _, err := f.ask()
		if right(name, err) {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("the last answer is %q, %w", name, err)
		}
		time.Sleep(20 * time.Millisecond) // refusals come at once
	}
}

func TestOpeningConnectionStaysWithALeavingBackend(t *testing.T) {
	l := newLab(t, 2)
	l.setAll([]Network{webNetwork(Ready, Ready)}, webMesh(2)) // without its sandbox, task2 does not answer yet
	l.serve(l.sandbox(l.hosts[0], webSandbox(1)), "task1", 80)
	if _, _, err := getWithin(l.cl, time.Second, "192.0.2.1:8080"); err == nil {
		t.Fatal("a backend without a sandbox has answered")
	}
	l.setAll([]Network{webNetwork(Ready, Draining)}, leaving(webMesh(1), 2))
	kept, err := l.hosts[0].host.NFT.EndAnyFlows(func(f nft.Flow) bool { return f.Server.Port() == 8080 })
	if len(kept) != 1 || err != nil {
		t.Errorf("entries after its backend has left: %v, %v; want the one of the handshake", kept, err)
	}
}
