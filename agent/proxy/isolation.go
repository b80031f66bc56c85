package proxy

import (
	"context"
	"maps"
	"slices"
	"time"

	"skein/agent"
	"skein/manager/api"
)

const (
	// The tunnel is probed more often while a load balancer depends on the result.
	probeChecked   = time.Second
	probeUnchecked = 10 * time.Second
	// maxProbed other nodes must be silent for this one to count as isolated.
	maxProbed = 16
)

// whereabouts says where the tasks of routes are, as seen from this node.
type whereabouts struct {
	readyHere, readyElsewhere bool
	needsOthers               bool // a service has tasks on other nodes, and no ready one here

	self  uint32
	nodes map[uint32]*api.NodeEndpoint
	hosts []uint32 // some other nodes that have ready tasks
}

func whereaboutsOf(tables agent.Tables, routed map[string]*service) whereabouts {
	w := whereabouts{self: tables.NodeIndex, nodes: maps.Collect(tables.Mesh.Nodes.All())}
	if len(routed) == 0 {
		return w
	}
	here, elsewhere := map[string]bool{}, map[string]bool{}
	for e := range tables.Mesh.Endpoints.Values() {
		ready := e.State == stateReady
		switch {
		case routed[e.ServiceId] == nil:
		case e.NodeIndex != w.self:
			// Lost tasks count, because a node that is cut off takes all others for dead.
			elsewhere[e.ServiceId] = true
			if ready && len(w.hosts) < maxProbed/2 && !slices.Contains(w.hosts, e.NodeIndex) {
				w.hosts = append(w.hosts, e.NodeIndex)
			}
		case ready:
			here[e.ServiceId] = true
		}
	}
	w.readyHere = len(here) > 0
	w.readyElsewhere = len(w.hosts) > 0
	for id := range elsewhere {
		w.needsOthers = w.needsOthers || !here[id]
	}
	return w
}

// peers returns the nodes to probe, those first that are most likely to answer.
func (w whereabouts) peers() []uint32 {
	peers := slices.Clone(w.hosts)
	for index := range w.nodes {
		if len(peers) == maxProbed {
			break
		}
		if index != w.self && !slices.Contains(peers, index) {
			peers = append(peers, index)
		}
	}
	return peers
}

// cutOff reports whether this node fails requests because it reaches no other node.
func (p *Proxy) cutOff() bool {
	return p.health.isolated.Load() && p.table.Load().whereabouts.needsOthers
}

// watchTunnel keeps health.isolated up to date while a route depends on other nodes, until ctx is done.
func (p *Proxy) watchTunnel(ctx context.Context) {
	defer p.health.isolated.Store(false)
	for ctx.Err() == nil {
		t := p.table.Load()
		if !t.whereabouts.needsOthers {
			p.health.isolated.Store(false)
			await(ctx, t.replaced)
			continue
		}
		isolated := p.isolatedFrom(ctx, t.whereabouts.peers())
		if p.health.isolated.Swap(isolated) != isolated {
			p.reportSoon()
		}
		p.health.probedOnce.Do(func() { close(p.health.probed) })
		pause := probeUnchecked
		if isolated || p.health.checked() {
			pause = probeChecked
		}
		await(ctx, time.After(pause))
	}
}

// isolatedFrom reports whether none of the peers answers. It usually takes one packet to find that one does.
func (p *Proxy) isolatedFrom(ctx context.Context, peers []uint32) bool {
	if len(peers) == 0 {
		return false
	}
	for _, asked := range [][]uint32{peers[:1], peers} {
		silent, err := p.cfg.Silent(ctx, asked)
		if err != nil {
			p.cfg.Logger.Debug("cannot probe the tunnel for the health path", "err", err)
			return false
		}
		if len(silent) < len(asked) {
			return false
		}
	}
	return true
}
