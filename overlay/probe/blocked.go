package probe

import (
	"context"
	"fmt"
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
		if silent[i] {
			out = append(out, BlockedPath{Peer: peer, Port: t.portTo(peer), Heard: pr.hears(peer)})
		}
	}
	return out, nil
}
