package liveness

import (
	"context"
	"maps"
	"net"
	"sync"

	"github.com/hashicorp/memberlist"
)

const (
	pingPeers = 16
	pingTries = 8
	pingFor   = pingTries * probeTimeout // fewer tries fit at the calm pace
)

// peers are the addresses of living members by node id. Memberlist's own records change while they are read.
type peers struct {
	mu    sync.Mutex
	addrs map[string]net.Addr
}

func (p *peers) set(n *memberlist.Node, alive bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.addrs, n.Name); alive {
		p.addrs[n.Name] = &net.UDPAddr{IP: n.Addr, Port: int(n.Port)}
	}
}

// reset forgets all members, and returns the others as Join takes them.
func (p *peers) reset(self string) (others []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.addrs, self)
	for id, addr := range p.addrs {
		others = append(others, id+"/"+addr.String())
	}
	clear(p.addrs)
	return others
}

// Ping reports for up to 16 other members, by node id, whether they answer by UDP. Gossip hides a closed port by falling back to TCP.
func (l *Liveness) Ping(ctx context.Context) map[string]bool {
	list := l.list.Load()
	if list == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pingFor)
	defer cancel()
	l.peers.mu.Lock()
	addrs := maps.Clone(l.peers.addrs)
	l.peers.mu.Unlock()
	delete(addrs, l.cfg.NodeID)
	var mu sync.Mutex
	var wg sync.WaitGroup
	answered, asked := map[string]bool{}, 0
	for id, addr := range addrs {
		if asked++; asked > pingPeers {
			break
		}
		wg.Go(func() {
			ok := false
			for try := 0; !ok && try < pingTries && ctx.Err() == nil; try++ {
				_, err := list.Ping(id, addr)
				ok = err == nil
			}
			mu.Lock()
			defer mu.Unlock()
			answered[id] = ok
		})
	}
	wg.Wait()
	return answered
}
