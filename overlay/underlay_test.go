package overlay

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"

	"skein/overlay/crypt"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
	"skein/overlay/wg"
)

// tunnelLab has three hosts with a task each. The third uses wireguard-go, and the others the kernel's WireGuard where there is one.
type tunnelLab struct {
	*lab
	tasks []*link.NS
}

func newTunnelLab(t *testing.T, under6 bool, stage Encryption) *tunnelLab {
	l := &tunnelLab{lab: newLab(t, 3)}
	l.under6, l.hosts[2].opts.UserspaceWireGuard = under6, true
	l.stage(stage, l.hosts...)
	for i, h := range l.hosts {
		l.tasks = append(l.tasks, l.sandbox(h, webSandbox(i+1)))
		l.serve(l.tasks[i], "plaintext", 80)
	}
	return l
}

func (l *tunnelLab) stage(stage Encryption, hosts ...*labHost) {
	l.t.Helper()
	for _, h := range hosts {
		cfg := l.baseConfig(h)
		cfg.Networks, cfg.Mesh, cfg.Keys, cfg.Encryption, cfg.Relays = []Network{webNetwork(Ready, Ready, Ready)}, webMesh(2), l.keys(), stage, []uint32{3}
		applied, err := h.Set(l.t.Context(), cfg)
		l.must(err)
		for _, err := range applied {
			l.must(err)
		}
	}
}

func (l *tunnelLab) runAll() {
	for _, h := range l.hosts {
		l.run(h)
	}
}

func (l *tunnelLab) connected() {
	l.t.Helper()
	for _, task := range l.tasks {
		for to := range l.tasks {
			eventually(l.t, time.Minute, func() error {
				_, _, err := getWithin(task, time.Second, fmt.Sprintf("10.10.0.1%d:80", to+1))
				return err
			})
		}
	}
}

// block has a host drop what comes to a UDP port from others.
func (l *lab) block(h *labHost, port uint16) (open func()) {
	c, err := nftables.New(nftables.WithNetNSFd(h.ns.FD()))
	l.must(err)
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "block"})
	chain := c.AddChain(&nftables.Chain{Name: "in", Table: table, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter})
	c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, &expr.Cmp{Register: 1, Data: []byte("eth0")},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1}, &expr.Cmp{Register: 1, Data: binaryutil.BigEndian.PutUint16(port)},
		&expr.Verdict{Kind: expr.VerdictDrop}}})
	l.must(c.Flush())
	return func() { c.DelTable(table); l.must(c.Flush()) }
}

func (l *tunnelLab) unswitched(want string) {
	l.t.Helper()
	eventually(l.t, time.Minute, func() error {
		got := ""
		for _, h := range l.hosts {
			f, _ := h.Facts()
			got += fmt.Sprint(f.Unswitched)
		}
		if got != want {
			return fmt.Errorf("unswitched %s, want %s", got, want)
		}
		return nil
	})
}

func bothFamilies(t *testing.T, f func(t *testing.T, under6 bool)) {
	t.Run("IPv4", func(t *testing.T) { f(t, false) })
	t.Run("IPv6", func(t *testing.T) { f(t, true) })
}

// Hosts take each stage at their own time, a way that is closed is never used, and no device is made anew.
func TestUnderlaySwitch(t *testing.T) {
	bothFamilies(t, func(t *testing.T, under6 bool) {
		l := newTunnelLab(t, under6, EncryptionOff)
		l.runAll()
		conn := l.conn(l.hosts[0].ns)
		device := mustLink(t, conn, ident.MeshDevice)
		for _, step := range []struct {
			stage  Encryption
			closed uint16
			stuck  string
		}{{EncryptionStarting, testCryptPort, "[2][1 3][2]"}, {stage: EncryptionOn}, {EncryptionStopping, dataPort, "[2][][2]"}, {stage: EncryptionOff}} {
			open := l.block(l.hosts[1], step.closed)
			for _, h := range l.hosts {
				l.stage(step.stage, h)
				l.connected()
			}
			if step.stuck != "" {
				l.unswitched(step.stuck)
				l.connected()
			}
			open()
			l.unswitched("[][][]")
			l.spread(l.cl, "tcp", "192.0.2.1:8080", 2, clientAddr)
			l.spread(l.cl, "tcp", "[2001:db8:1::3]:8080", 2, client6)
			if report, err := l.hosts[0].Compare(t.Context(), false); err != nil || len(report.Findings) > 0 {
				t.Errorf("stage %d: %v, %v", step.stage, report, err)
			}
		}
		routes, err := conn.Routes()
		l.must(err)
		if _, err := conn.Link(ident.TunnelDevice); err == nil || routes[link.RouteKey{Dst: crypt.Ranges(under6)[0]}].Blackhole || mustLink(t, conn, ident.MeshDevice) != device {
			t.Errorf("the tunnel or its routes are left, or the mesh has another device: %v", routes)
		}
	})
}

// Whatever is deleted, nothing plain leaves, and a comparison names and repairs it.
func TestUnderlayFailsClosed(t *testing.T) {
	l := newTunnelLab(t, false, EncryptionOn)
	l.run(l.hosts[1])
	l.run(l.hosts[2])
	h := l.hosts[0]
	var sessions sync.WaitGroup
	sessions.Go(func() { h.Tunnel().Run(t.Context()) }) // and no repairs
	t.Cleanup(sessions.Wait)
	w, conn := l.wire(h), l.conn(h.ns)
	damages := map[string]func(){
		"no tunnel": func() { l.must(conn.DelLink(ident.TunnelDevice)) },
		"no tunnel and no guard": func() {
			l.must(conn.DelLink(ident.TunnelDevice))
			l.must(h.host.NFT.Delete(nft.IPv4, nft.CryptTableName))
		},
		"the tunnel is down": func() { l.must(conn.SetUp(mustLink(t, conn, ident.TunnelDevice), false)) },
		"no mesh":            func() { l.must(conn.DelLink(ident.MeshDevice)) },
		"a plain forwarding entry": func() {
			l.must(conn.Do([]link.Message{link.SetFDB(link.FDBKey{Dev: h.mesh.device, MAC: ident.NodeMAC(ident.MeshVNI, 2)}, l.hosts[1].addr)}))
		},
	}
	if wg.InKernel() {
		damages["no peer"] = func() {
			l.must(h.ns.Do(func() error {
				dev, err := wg.OpenKernel(ident.TunnelDevice, testCryptPort)
				if err != nil {
					return err
				}
				defer dev.Close()
				return dev.Change([]wg.Change{{Key: l.keys()[2][0].Public, Remove: true}})
			}))
		}
	}
	for name, damage := range damages {
		l.connected()
		damage()
		if l.answers(h.ns, "192.0.2.1:8080") {
			t.Errorf("%s: the port answers", name)
		}
		if report, _ := h.Compare(t.Context(), false); len(report.Findings) == 0 {
			t.Errorf("%s: a comparison finds nothing", name)
		}
		l.must(h.Check(t.Context()))
		eventually(t, time.Minute, func() error { _, _, err := getWithin(h.ns, time.Second, "192.0.2.1:8080"); return err })
	}
	w.check("plaintext")
}

// answers sends a datagram, which unlike TCP has its content in the first packet.
func (l *lab) answers(ns *link.NS, addr string) bool {
	f, err := open(ns, "udp", addr)
	l.must(err)
	defer f.Close()
	_, _ = f.Write([]byte("plaintext")) // a guard may refuse it
	_ = f.SetDeadline(time.Now().Add(300 * time.Millisecond))
	_, err = f.r.ReadByte()
	return err == nil
}

// Neither a neighbour's address nor a container gets a packet of its own making into a network.
func TestUnderlayTakesNoForgery(t *testing.T) {
	l := newTunnelLab(t, false, EncryptionStarting)
	l.runAll()
	l.connected()
	var inbox net.PacketConn
	l.must(l.tasks[1].Do(func() (err error) { inbox, err = net.ListenPacket("udp", ":9"); return err }))
	defer inbox.Close()
	to, from := ident.NodeMAC(4097, 2), ident.NodeMAC(4097, 1)
	packet := bytes.Join([][]byte{{8, 0, 0, 0, 0, 0x10, 1, 0}, to[:], from[:], {8, 0},
		{0x45, 0, 0, 28, 0, 0, 0, 0, 64, 17, 0x66, 0xa7, 10, 10, 0, 11, 10, 10, 0, 12}, {0, 9, 0, 9, 0, 8, 0, 0}}, nil)
	arrives := func(ns *link.NS, at netip.Addr, wait time.Duration) bool {
		f, err := open(ns, "udp", netip.AddrPortFrom(at, dataPort).String())
		l.must(err)
		defer f.Close()
		_, _ = f.Write(packet)
		_ = inbox.SetDeadline(time.Now().Add(wait))
		_, _, err = inbox.ReadFrom(make([]byte, 1))
		return err == nil
	}
	if !arrives(l.hosts[0].ns, l.hosts[1].addr, time.Minute) {
		t.Fatal("during a switch the plain packet does not arrive either")
	}
	l.stage(EncryptionOn, l.hosts[1])
	if arrives(l.hosts[0].ns, l.hosts[1].addr, 300*time.Millisecond) || arrives(l.tasks[0], crypt.NodeAddr(0, 2, false), 300*time.Millisecond) {
		t.Error("a forged packet has arrived")
	}
}

// A relay takes over when UDP is blocked and sees nothing readable. The direct path takes over again under load, with its MTU.
func TestUnderlayRelay(t *testing.T) {
	bothFamilies(t, func(t *testing.T, under6 bool) {
		l := newTunnelLab(t, under6, EncryptionOn)
		relay, work := make(chan func(), 1024), &sync.WaitGroup{}
		t.Cleanup(work.Wait)
		work.Go(func() {
			for {
				select {
				case pass := <-relay:
					pass()
				case <-t.Context().Done():
					return
				}
			}
		})
		for _, h := range l.hosts {
			h.Tunnel().UseRelay(func(via, to uint32, packet []byte) {
				if packet = bytes.Clone(packet); bytes.Contains(packet, []byte("plaintext")) {
					t.Error("the relay can read a packet")
				}
				select {
				case relay <- func() { l.hosts[to-1].Tunnel().Relayed(via, h.index, packet) }:
				default:
				}
			})
		}
		open, sw := l.block(l.hosts[1], testCryptPort), l.conn(l.sw)
		l.must(sw.SetMTU(mustLink(t, sw, "h2"), 1460))
		l.runAll()
		l.connected()
		client, server := l.pair(l.tasks[0], l.tasks[1], addr("10.10.0.12"))
		defer client.Close()
		defer server.Close()
		work.Go(func() { _, _ = io.Copy(server, server) })
		open()
		for _, h := range l.hosts[:2] {
			eventually(t, 2*time.Minute, func() error {
				_, _ = client.Write([]byte("plaintext"))
				if by, mtu := h.Tunnel().Path(3-h.index), h.paths.Size(3-h.index); by.Path.Relay != 0 || mtu < 1460 || mtu > 1464 { // a veth leaves room for a VLAN tag
					return fmt.Errorf("host %d: path %v, MTU %d", h.index, by.Path, mtu)
				}
				return h.Check(t.Context())
			})
			h.Tunnel().UseRelay(func(_, _ uint32, _ []byte) {})
		}
		sender, echo := l.pair(l.tasks[0], l.tasks[1], addr("10.10.0.12")) // the two ends have different MTUs, of which only a new connection learns
		defer sender.Close()
		defer echo.Close()
		work.Go(func() { _, _ = io.Copy(echo, echo) })
		sent := bytes.Repeat([]byte("plaintext"), 1<<15)
		work.Go(func() { _, _ = sender.Write(sent) })
		_ = sender.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.CopyN(io.Discard, sender, int64(len(sent))); err != nil {
			t.Errorf("large packets on the narrow path: %v", err)
		}
	})
}
