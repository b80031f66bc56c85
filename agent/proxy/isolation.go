package proxy

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/runtime/immutable"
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
	nodes immutable.Map[uint32, *api.NodeEndpoint]
	hosts []uint32 // some other nodes that have ready tasks
}

// census counts where the tasks of services with routes are.
type census struct {
	readyOn map[uint32]int // by node
	// By service. Lost tasks count as elsewhere, because a node that is cut off takes all others for dead.
	readyHere, elsewhere map[string]int
	onlyElsewhere        map[string]bool
}

func newCensus() census {
	return census{readyOn: map[uint32]int{}, readyHere: map[string]int{}, elsewhere: map[string]int{}, onlyElsewhere: map[string]bool{}}
}

// add counts a task in, or with -1 out. The endpoint may be nil.
func (c census) add(e *api.TaskEndpoint, self uint32, by int) {
	if e == nil {
		return
	}
	ready := e.State == stateReady
	if ready {
		addCount(c.readyOn, e.NodeIndex, by)
	}
	if e.NodeIndex != self {
		addCount(c.elsewhere, e.ServiceId, by)
	} else if ready {
		addCount(c.readyHere, e.ServiceId, by)
	}
	if c.elsewhere[e.ServiceId] > 0 && c.readyHere[e.ServiceId] == 0 {
		c.onlyElsewhere[e.ServiceId] = true
	} else {
		delete(c.onlyElsewhere, e.ServiceId)
	}
}

func addCount[K comparable](counts map[K]int, key K, by int) {
	counts[key] += by
	if counts[key] == 0 {
		delete(counts, key)
	}
}

func (u *builder) whereabouts() whereabouts {
	w := whereabouts{self: u.self, nodes: u.mesh.Nodes, readyHere: len(u.census.readyHere) > 0, needsOthers: len(u.census.onlyElsewhere) > 0}
	for index := range u.census.readyOn {
		if len(w.hosts) == maxProbed/2 {
			break
		}
		if index != u.self {
			w.hosts = append(w.hosts, index)
		}
	}
	w.readyElsewhere = len(w.hosts) > 0
	return w
}

// peers returns the nodes to probe, those first that are most likely to answer.
func (w whereabouts) peers() []uint32 {
	peers := slices.Clone(w.hosts)
	for index := range w.nodes.Keys() {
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
			await(ctx, p.health.needsProbes)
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
