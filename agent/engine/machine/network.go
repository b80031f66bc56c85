package machine

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"skein/agent/engine/overlayconfig"
	"skein/manager/api"
	"skein/overlay"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/runtime/reason"
)

// Network answers for the node's network in the managers' words.
type Network struct {
	Driver *overlay.Driver
	Log    *slog.Logger
}

// Addrs are those that a client on this node may have.
func (n Network) Addrs() []string {
	addrs, err := n.Driver.NodeAddrs()
	if err != nil {
		n.Log.Warn("list this node's addresses", "err", err)
	}
	var out []string
	for _, a := range addrs {
		out = append(out, a.String())
	}
	return out
}

// Facts returns what the cluster's networks must not get in the way of on this node.
func (n Network) Facts(context.Context) (*api.NodeFacts, error) {
	f, err := n.Driver.Facts()
	if err != nil {
		return nil, err
	}
	return overlayconfig.NodeFacts(f), nil
}

// Routes lists the IPv4 destinations that this node has routes to.
func (n Network) Routes() (routes []netip.Prefix, err error) {
	err = link.Here(func(c *link.Conn) error {
		routes, err = c.MainRoutes4()
		return err
	})
	return routes, err
}

// CryptKeys returns what this node encrypts networks with.
func (n Network) CryptKeys() *api.NodeCrypt { return overlayconfig.NodeCrypt(n.Driver.CryptKeys()) }

// CryptKeysChanged receives when those are others.
func (n Network) CryptKeysChanged() <-chan struct{} { return n.Driver.CryptKeysChanged() }

// Silent returns those of the nodes, by index, whose tunnel carries nothing.
func (n Network) Silent(ctx context.Context, nodes []uint32) (out []uint32, err error) {
	blocked, err := overlay.BlockedPaths(ctx, n.Driver, nodes...)
	for _, b := range blocked {
		out = append(out, b.Peer.Index)
	}
	return out, err
}

// NewlySilent is agent.Config.NewlySilent. A ping that cannot be sent holds no task up.
func (n Network) NewlySilent(ctx context.Context, nodes []uint32, age time.Duration) bool {
	silent, err := n.Driver.NewlySilent(ctx, nodes, age)
	if err != nil && ctx.Err() == nil {
		n.Log.Warn("cannot check the tunnels for a new task", "err", err)
	}
	return silent
}

// FactsChanged receives when Facts has news that cannot wait.
func (n Network) FactsChanged() <-chan struct{} { return n.Driver.SilenceChanged() }

// CheckNetworks compares this node's networks in the kernel with the record (agent.NetChecker).
func (n Network) CheckNetworks(ctx context.Context, r *api.NetCheckRequest) (*api.NetCheckNode, error) {
	if r.Paths {
		return n.paths(ctx)
	}
	began, repair := time.Now(), r.Repair
	report, err := n.Driver.Compare(ctx, repair)
	out := &api.NetCheckNode{More: uint32(report.More), TookNanos: time.Since(began).Nanoseconds(), Mended: uint32(n.Driver.Mended())}
	if err != nil {
		out.Err = err.Error()
	}
	for _, f := range report.Findings {
		out.Differences = append(out.Differences, &api.NetDifference{
			Table: f.Table, Kind: f.Kind, Object: f.Object, State: f.State, Mended: repair && f.Err == "", Err: f.Err,
		})
	}
	blocked, err := overlay.BlockedPaths(ctx, n.Driver)
	if err != nil && out.Err == "" {
		out.Err = err.Error()
	}
	for _, b := range blocked {
		why := reason.Reason{Code: reason.TunnelBlocked, Name: netip.AddrPortFrom(b.Peer.Underlay, b.Port).String(), Node: b.Peer.Hostname}
		out.Differences = append(out.Differences, &api.NetDifference{
			Table: "paths", Kind: "tunnel", Object: fmt.Sprintf("%s (%s)", b.Peer.Hostname, b.Peer.Underlay), State: b.State(), Peer: b.Peer.Index,
			Reason: why.Encode(),
		})
	}
	return out, ctx.Err()
}

func (n Network) paths(ctx context.Context) (*api.NetCheckNode, error) {
	paths, err := n.Driver.Paths(ctx)
	out := &api.NetCheckNode{}
	for _, p := range paths {
		addr, _ := p.Addr.MarshalText() // never fails
		out.Paths = append(out.Paths, &api.NetPath{Peer: p.Peer.Index, PeerName: p.Peer.Hostname, Encrypted: p.Encrypted, Kernel: n.Driver.Tunnel().InKernel(),
			Addr: string(addr), Relay: p.Relay, Mtu: uint32(p.MTU), Sent: uint32(p.Sent), Answered: uint32(p.Answered), DelayNanos: int64(p.Delay)})
	}
	return out, err
}

// Inside implements underlay.Tunnel.
func (n Network) Inside(meshPool netip.Prefix, node uint32) (netip.Addr, bool) {
	return ident.NodeAddr(meshPool, node), n.Driver.Tunnel().Path(node).Works
}

// RelayTo implements underlay.Tunnel.
func (n Network) RelayTo(node uint32) (relay uint32, works bool) {
	status := n.Driver.Tunnel().Path(node)
	return status.Path.Relay, status.Works
}

// UseRelay implements underlay.Tunnel.
func (n Network) UseRelay(send func(via, to uint32, packet []byte)) { n.Driver.Tunnel().UseRelay(send) }

// Relayed implements underlay.Tunnel.
func (n Network) Relayed(via, from uint32, packet []byte) {
	n.Driver.Tunnel().Relayed(via, from, packet)
}
