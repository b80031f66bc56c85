// Package underlay is a node's part in an encrypted cluster beside the tunnel itself. It leads calls to workers through the tunnel, so that
// they need no open port, and carries WireGuard's packets over TLS where UDP does not pass.
//
// Calls to managers never take the tunnel: its keys come from them. Used by cmd/daemon/member.
package underlay

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"skein/agent"
	"skein/manager/api"
	"skein/runtime/immutable"
)

// insideWait is how long a call tries the tunnel before it tries the node's own address.
const insideWait = 4 * time.Second

// Tunnel is the node's WireGuard. Nodes are named by their index.
type Tunnel interface {
	// Inside returns a node's address on the mesh, if the tunnel to it works.
	Inside(meshPool netip.Prefix, node uint32) (netip.Addr, bool)
	// RelayTo returns the relay of the path to a node, or 0 for a direct one, and whether that path works.
	RelayTo(node uint32) (relay uint32, works bool)
	// UseRelay says how packets get to relays, and Relayed takes one that came from there.
	UseRelay(send func(via, to uint32, packet []byte))
	Relayed(via, from uint32, packet []byte)
}

// Config of an Underlay. All members are required.
type Config struct {
	Network agent.Network
	Tunnel  Tunnel
	// Callers yields the connections of nodes that want this one as their relay. They have a method Peer, as transport.Conn.
	Callers   net.Listener
	DialRelay func(ctx context.Context, addr string) (net.Conn, error)
	Log       *slog.Logger
}

// Underlay is an agent.Network before another. Its methods are safe for concurrent use.
type Underlay struct {
	cfg   Config
	nodes atomic.Pointer[nodes]
	work  sync.WaitGroup

	mu      sync.Mutex
	relays  map[uint32]*stream // that this node has called; nil after Run
	callers map[uint32]*stream
}

// nodes are those of the newest table; none unless the cluster is encrypted.
type nodes struct {
	self    uint32
	pool    netip.Prefix
	byIndex immutable.Map[uint32, *api.NodeEndpoint]
	byID    map[string]*api.NodeEndpoint
}

// New starts nothing.
func New(cfg Config) *Underlay {
	u := &Underlay{cfg: cfg, relays: map[uint32]*stream{}, callers: map[uint32]*stream{}}
	u.nodes.Store(&nodes{})
	return u
}

// SetTables implements agent.Network.
func (u *Underlay) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	all := &nodes{self: t.NodeIndex, byID: map[string]*api.NodeEndpoint{}}
	if pool, err := netip.ParsePrefix(t.MeshPool); err == nil && t.Mesh.Underlay.GetEncryption() != api.Encryption_OFF {
		all.pool, all.byIndex = pool, t.Mesh.Nodes
	}
	if before := u.nodes.Load(); before.byIndex == all.byIndex {
		all.byID = before.byID
	} else {
		for n := range all.byIndex.Values() {
			all.byID[n.NodeId] = n
		}
	}
	u.nodes.Store(all)
	return u.cfg.Network.SetTables(ctx, t)
}

// Inside returns where a node's port is reached through the tunnel, if it is.
func (u *Underlay) Inside(nodeID string) (netip.AddrPort, bool) {
	all := u.nodes.Load()
	n := all.byID[nodeID]
	if n.GetInsidePort() == 0 {
		return netip.AddrPort{}, false
	}
	a, ok := u.cfg.Tunnel.Inside(all.pool, n.Index)
	return netip.AddrPortFrom(a, uint16(n.InsidePort)), ok
}

// Dial connects to the port of a node that advertises addr. Two nodes behind NAT may advertise the same, so the caller checks who answers.
func (u *Underlay) Dial(ctx context.Context, nodeID, addr string) (net.Conn, error) {
	if at, ok := u.Inside(nodeID); ok && u.nodes.Load().byID[nodeID].GetRelayAddr() == "" {
		if conn, err := (&net.Dialer{Timeout: insideWait}).DialContext(ctx, "tcp", at.String()); err == nil {
			return conn, nil
		}
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
}
