package overlay

import (
	"context"
	"slices"
	"time"

	"skein/overlay/probe"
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
	t, full := d.mesh.tunnels(), 0
	if d.have {
		full, err = d.host.DeviceMTU(t.Local)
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
	t := d.mesh.tunnels()
	d.mu.Unlock()
	if len(only) > 0 {
		t.Peers = slices.DeleteFunc(slices.Clone(t.Peers), func(n Node) bool { return !slices.Contains(only, n.Index) })
	}
	return d.paths.Blocked(ctx, t)
}

// tunnels describes the mesh for probes. It has no peers until the mesh device exists.
func (m *mesh) tunnels() probe.Tunnels {
	t := probe.Tunnels{Self: m.cfg.Self.Index, Local: m.underlay.addr(), Port: m.cfg.DataPort, Pool: m.cfg.MeshPool}
	if m.device != 0 {
		t.Peers = m.cfg.Peers
	}
	return t
}
