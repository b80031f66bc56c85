package overlay

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"skein/overlay/probe"
)

// A node that the managers call down may be dead, cut off, or merely without a daemon while its containers go on. Established flows are ended only
// when it does not answer here: its kernel is asked by echo requests to its own mesh address, the way that packets to its containers take.

// lostEvery is how often nodes with lost endpoints are pinged.
const lostEvery = 2 * time.Second

// watchLost ends flows to endpoints of dead nodes until ctx is done.
func (d *Driver) watchLost(ctx context.Context) {
	tick := time.NewTicker(lostEvery)
	defer tick.Stop()
	for {
		var again <-chan time.Time // a ticker that nobody waits for wakes no thread
		d.mu.Lock()
		if len(d.census.lost) > 0 {
			again = tick.C
		}
		d.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-again:
		case <-d.lostWake:
		}
		if err := d.endLost(ctx); err != nil && ctx.Err() == nil {
			d.log.Warn("end connections to containers of dead nodes", "err", err)
		}
	}
}

// endLost asks the nodes that have lost endpoints, and ends the flows to those of the ones that do not answer.
func (d *Driver) endLost(ctx context.Context) error {
	d.mu.Lock()
	nodes, pool := slices.Sorted(maps.Keys(d.census.lost)), d.cfg.MeshPool
	d.mu.Unlock()
	if len(nodes) == 0 {
		return nil
	}
	dead, err := probe.Dead(ctx, d.host.NS, pool, nodes)
	if err != nil {
		return err
	}
	return d.step(func() error { return d.endFlowsTo(dead) })
}

// endFlowsTo ends flows to what is still lost on the nodes. The caller holds mu.
func (d *Driver) endFlowsTo(dead map[uint32]bool) error {
	var addrs []netip.Addr
	for b := range d.cfg.Mesh.Backends.Values() {
		if b.State == Lost && dead[b.Node] {
			addrs = append(addrs, b.Addr4, b.Addr6)
		}
	}
	err := end(d.host.NS, d.host.NFT, addrs...)
	for i := range d.cfg.Networks {
		nw := &d.cfg.Networks[i]
		addrs = addrs[:0]
		for e := range nw.Endpoints.Values() {
			if e.State == Lost && dead[e.Node] {
				addrs = append(addrs, e.Addr4, e.Addr6)
			}
		}
		if r := d.networks.routers[nw.ID]; r != nil && r.nft != nil {
			err = errors.Join(err, end(r.ns, r.nft, addrs...))
		}
	}
	return err
}
