package probe

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/overlay/ident"
)

// blockedFor is how long a peer that does not answer is tried: others that look at the same time have the chance to be heard.
const blockedFor = 2 * time.Second

// BlockedPath is a tunnel on which packets are lost.
type BlockedPath struct {
	Peer  ident.Node
	Port  uint16 // UDP
	Heard bool   // packets of the peer arrive here
}

// State says which packets are lost and what to do.
func (b BlockedPath) State() string {
	if b.Heard {
		return fmt.Sprintf("tunnel packets do not arrive there, while its own arrive here: have the firewall of %s let UDP port %d in", b.Peer.Hostname, b.Port)
	}
	return fmt.Sprintf("no tunnel packet comes back: have the firewalls of this node and of %s, and those between, let UDP port %d pass", b.Peer.Hostname, b.Port)
}

// Blocked sends a packet through the tunnel to each peer, to 128 at most, and returns those that do not answer.
func (p *Paths) Blocked(ctx context.Context, t Tunnels) ([]BlockedPath, error) {
	if len(t.Peers) == 0 {
		return nil, nil
	}
	pr, err := openProber(p.ns, t)
	if err != nil {
		return nil, fmt.Errorf("probe the tunnels to other nodes: %w", err)
	}
	defer pr.close()
	peers := t.Peers[:min(len(t.Peers), pathPeers)]
	silent := make([]bool, len(peers))
	var wg sync.WaitGroup
	tokens := make(chan struct{}, pathAtOnce)
	for i, peer := range peers {
		tokens <- struct{}{}
		wg.Go(func() {
			defer func() { <-tokens }()
			silent[i] = true
			for end := time.Now().Add(blockedFor); silent[i] && ctx.Err() == nil && time.Now().Before(end); {
				silent[i] = !pr.carries(ctx, peer, minPathMTU)
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var out []BlockedPath
	for i, peer := range peers {
		b := BlockedPath{Peer: peer, Port: t.portTo(peer), Heard: pr.hears(peer)}
		if silent[i] {
			out = append(out, b)
		}
		p.noteBlocked(b, !silent[i])
	}
	return out, nil
}

// silence is a peer that does not answer.
type silence struct {
	peer     uint32
	failures int       // since it answered last
	heard    time.Time // when its packets arrived here last
}

// heardFor is how long it counts that a peer was heard: it sends once in a round.
const heardFor = 5 * RoundEvery / 2

// silentAfter is how many probes in a row must fail before a peer counts as silent.
const silentAfter = 2

// noteBlocked records the result of a probe. It logs once when a tunnel stops working and once when it works again.
func (p *Paths) noteBlocked(b BlockedPath, carries bool) {
	p.mu.Lock()
	if p.silent == nil {
		p.silent = map[uint32]silence{}
	}
	was := p.silent[b.Peer.Index]
	if carries {
		delete(p.silent, b.Peer.Index)
	} else {
		now := silence{peer: b.Peer.Index, failures: was.failures + 1, heard: was.heard}
		if b.Heard {
			now.heard = time.Now()
		}
		p.silent[b.Peer.Index] = now
	}
	p.mu.Unlock()
	switch {
	case carries && was.failures >= silentAfter:
		p.log.Info("the tunnel to a node carries packets again", "node", b.Peer.Hostname)
	case !carries && was.failures == silentAfter-1:
		p.log.Warn("no packets pass through the tunnel to a node", "node", b.Peer.Hostname, "address", b.Peer.Underlay, "port", b.Port, "reason", b.State())
	}
}

// Silent returns the indexes of peers that do not answer: unheard if none of their packets arrive here, else unreached.
func (p *Paths) Silent() (unheard, unreached []uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.silent {
		switch {
		case s.failures < silentAfter:
		case time.Since(s.heard) < heardFor:
			unreached = append(unreached, s.peer)
		default:
			unheard = append(unheard, s.peer)
		}
	}
	slices.Sort(unheard)
	slices.Sort(unreached)
	return unheard, unreached
}

// keepListening closes the prober of the last round. It keeps next open while a peer is silent, because each peer probes at its own time.
func (p *Paths) keepListening(next *prober) {
	if p.listener != nil {
		p.listener.close()
		p.listener = nil
	}
	p.mu.Lock()
	silent := len(p.silent) > 0
	p.mu.Unlock()
	if next != nil && silent {
		p.listener = next
	} else if next != nil {
		next.close()
	}
}
