package overlay

import (
	"context"
	"slices"
	"time"

	"skein/overlay/probe"
	"skein/runtime/aligned"
)

// watchTunnels looks for blocked tunnels until ctx is done.
func (d *Driver) watchTunnels(ctx context.Context) {
	failedBefore := false
	for ctx.Err() == nil {
		d.mu.Lock()
		t, alone := d.tunnels(), len(d.cfg.Peers) == 0
		d.mu.Unlock()
		inDoubt, err := d.watcher.Round(ctx, t)
		if err != nil && !failedBefore && ctx.Err() == nil {
			d.log.Warn("cannot check the tunnels to other nodes", "err", err)
		}
		failedBefore = err != nil
		if inDoubt {
			continue
		}
		var again <-chan time.Time
		var gotPeers <-chan struct{}
		if alone {
			gotPeers = d.watchWake
		} else {
			again = aligned.After(probe.WatchEvery)
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-gotPeers:
		}
	}
}

// SilenceChanged receives when Facts names other peers as Unheard or Unreached.
func (d *Driver) SilenceChanged() <-chan struct{} { return d.watcher.Changed() }

// NewlySilent pings nodes, given by index. It reports whether none answers, and none has been known as silent for longer than age.
func (d *Driver) NewlySilent(ctx context.Context, nodes []uint32, age time.Duration) (bool, error) {
	d.mu.Lock()
	peers, pool := d.cfg.Peers, d.cfg.MeshPool
	d.mu.Unlock()
	var routed []uint32 // a ping to any other would leave by the default route
	for _, peer := range peers {
		if !slices.Contains(nodes, peer.Index) {
			continue
		}
		if d.watcher.SilentFor(peer.Index) > age {
			return false, nil
		}
		routed = append(routed, peer.Index)
	}
	dead, err := probe.Dead(ctx, d.host.NS, pool, routed)
	return err == nil && len(dead) == len(routed), err
}
