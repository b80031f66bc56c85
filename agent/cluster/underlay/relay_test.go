package underlay

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"

	"skein/agent"
	"skein/manager/api"
)

// machine is a node's listener, tunnel and network.
type machine struct {
	net.Listener
	ctx   context.Context
	calls chan net.Conn
	send  func(via, to uint32, packet []byte)
	got   string
}

func (m *machine) SetTables(context.Context, agent.Tables) map[string]error { return nil }
func (m *machine) Inside(netip.Prefix, uint32) (netip.Addr, bool)           { return netip.Addr{}, false }
func (m *machine) RelayTo(uint32) (uint32, bool)                            { return 0, false }
func (m *machine) UseRelay(send func(via, to uint32, packet []byte))        { m.send = send }
func (m *machine) Relayed(via, from uint32, packet []byte) {
	m.got = fmt.Sprintf("%s from %d by %d", packet, from, via)
}

func (m *machine) Accept() (net.Conn, error) {
	select {
	case c := <-m.calls:
		return c, nil
	case <-m.ctx.Done():
		return nil, net.ErrClosed
	}
}

type caller struct {
	net.Conn
	id string
}

func (c caller) Peer() api.NodeIdentity { return api.NodeIdentity{NodeID: c.id} }

func TestRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tables := func(self, nodes uint32) agent.Tables {
			mesh := agent.Table{Underlay: &api.Underlay{Encryption: api.Encryption_ON}}
			for i := uint32(1); i <= nodes; i++ {
				mesh.Nodes = mesh.Nodes.With(i, &api.NodeEndpoint{Index: i, NodeId: fmt.Sprint(i)})
			}
			mesh.Nodes.Get(1).RelayAddr = "manager"
			return agent.Tables{NodeIndex: self, MeshPool: "10.192.0.0/10", Mesh: mesh}
		}
		var machines [4]*machine
		var nodes [4]*Underlay
		for i := uint32(1); i <= 3; i++ {
			m := &machine{ctx: t.Context(), calls: make(chan net.Conn)}
			u := New(Config{Network: m, Tunnel: m, Callers: m, Log: slog.New(slog.DiscardHandler), DialRelay: func(context.Context, string) (net.Conn, error) {
				here, there := net.Pipe()
				machines[1].calls <- caller{there, fmt.Sprint(i)}
				return here, nil
			}})
			machines[i], nodes[i] = m, u
			u.SetTables(t.Context(), tables(i, 3))
			go u.Run(t.Context())
		}
		expect := func(from, via, to uint32, want string) {
			t.Helper()
			synctest.Wait()
			machines[to].got = ""
			machines[from].send(via, to, []byte("hello"))
			if synctest.Wait(); machines[to].got != want {
				t.Errorf("node %d got %q, want %q", to, machines[to].got, want)
			}
		}
		expect(2, 1, 3, "") // which has not called yet
		expect(3, 1, 2, "hello from 3 by 1")
		expect(2, 1, 1, "hello from 2 by 1")
		expect(1, 1, 3, "hello from 1 by 1")
		expect(3, 2, 1, "") // a worker is no relay
		nodes[1].SetTables(t.Context(), tables(1, 2))
		expect(3, 1, 2, "") // it was removed
	})
}
