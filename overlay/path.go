package overlay

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/probe"
	"skein/runtime/backoff"
)

// pathFirst is the delay before paths are first measured.
const pathFirst = 3 * time.Second

// BlockedPath is a tunnel on which packets are lost.
type BlockedPath = probe.BlockedPath

// measurePaths measures the path MTU to the peers until ctx is done. A change takes effect at once.
func (d *Driver) measurePaths(ctx context.Context) {
	timer := time.NewTimer(pathFirst)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.pathsWake:
			if backoff.Sleep(ctx, pathFirst) != nil {
				return
			}
		case <-timer.C:
		}
		if changed, err := d.pathRound(ctx); err != nil && ctx.Err() == nil {
			d.log.Warn("cannot measure the path MTU to other nodes", "err", err)
		} else if changed {
			if err := d.Check(ctx); err != nil && ctx.Err() == nil {
				d.log.Error("cannot apply the new path MTU", "err", err)
			}
		}
		timer.Reset(probe.RoundEvery)
	}
}

// pathRound measures the paths to some peers. It reports whether the lowest path MTU changed.
func (d *Driver) pathRound(ctx context.Context) (changed bool, err error) {
	d.mu.Lock()
	t, full := d.tunnels(), 0
	if d.have {
		full, err = d.host.DeviceMTU(d.underlay.addr())
	}
	d.mu.Unlock()
	if err != nil {
		return false, err
	}
	return d.paths.Measure(ctx, t, full)
}

// BlockedPaths sends a packet through the tunnel to each peer, or to those with the given indexes, to 128 at most. It returns those that do not
// answer.
func BlockedPaths(ctx context.Context, d *Driver, only ...uint32) ([]BlockedPath, error) {
	d.mu.Lock()
	t := d.tunnels()
	d.mu.Unlock()
	if len(only) > 0 {
		t.Peers = slices.DeleteFunc(slices.Clone(t.Peers), func(n Node) bool { return !slices.Contains(only, n.Index) })
	}
	blocked, err := d.paths.Blocked(ctx, t)
	d.mu.Lock()
	defer d.mu.Unlock()
	// A node that was removed meanwhile is silent, but no firewall is to blame.
	return slices.DeleteFunc(blocked, func(b BlockedPath) bool { return !slices.Contains(d.cfg.Peers, b.Peer) }), err
}

// tunnels describes the mesh for probes. It has no peers until the mesh device exists.
func (d *Driver) tunnels() probe.Tunnels {
	t := probe.Tunnels{Self: d.cfg.Self.Index, Local: d.underlay.source(false), Port: d.cfg.DataPort, Pool: d.cfg.MeshPool,
		Device: d.mesh.device, Inner: map[uint32]netip.Addr{}, WireGuard: d.encryption.tunnel}
	if d.mesh.device != 0 {
		t.Peers = d.cfg.Peers
	}
	for _, p := range t.Peers {
		if to := d.underlay.ways.to(p, false); to != p.Underlay {
			t.Inner[p.Index] = to
		}
	}
	return t
}

// Path is the way of the mesh and of ordinary networks to a peer.
type Path struct {
	Peer      Node
	Encrypted bool
	Addr      netip.Addr // where its packets go, unless there is a relay
	Relay     uint32
	MTU       int // outer headers included; 0: not measured yet
	Sent      int
	probe.Sample
}

// pathProbes is how many probes Paths sends to each peer, and allProbes about how many to all.
const pathProbes, allProbes = 100, 1000

// Paths measures delay and loss to each peer, which takes a second or two.
func (d *Driver) Paths(ctx context.Context) (paths []Path, _ error) {
	d.mu.Lock()
	t := d.tunnels()
	d.mu.Unlock()
	if len(t.Peers) == 0 {
		return nil, nil
	}
	var targets []probe.Target
	for _, p := range t.Peers {
		targets = append(targets, t.Target(p))
	}
	count := min(pathProbes, 3+allProbes/len(targets))
	samples, err := d.paths.Sample(ctx, t, targets, count)
	for i, s := range samples {
		peer := t.Peers[i]
		p := Path{Peer: peer, Encrypted: t.Inner[peer.Index].IsValid(), Addr: peer.Underlay, MTU: d.paths.Size(peer.Index), Sent: count, Sample: s}
		if by := d.encryption.tunnel.Path(peer.Index).Path; p.Encrypted {
			p.Addr, p.Relay = by.Addr.Addr(), by.Relay
		}
		paths = append(paths, p)
	}
	return paths, err
}
