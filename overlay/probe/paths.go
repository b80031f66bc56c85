// Package probe sends packets to find out what the config cannot say: the MTU of the path to each node, whether a firewall blocks a
// tunnel, and whether a node is alive. It also makes TCP clients notice that their flow was cut. It changes no kernel state. Used by overlay.
package probe

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// RoundEvery is the interval at which each node calls Paths.Measure.
const RoundEvery = time.Minute

const (
	pathAnswer  = 250 * time.Millisecond
	pathTries   = 3
	pathAtOnce  = 8   // peers that are tried at the same time
	pathPeers   = 128 // of a round; the others come in the next ones
	minPathMTU  = 1280
	ethHeader   = 14
	vxlanHeader = 8
	udpHeader   = 8
	echoSize    = 36 // IPv4, ICMP and eight bytes
)

// Tunnels describes the mesh tunnels to probe.
type Tunnels struct {
	Self  uint32       // this node's index
	Local netip.Addr   // its tunnel address
	Port  uint16       // UDP
	Pool  netip.Prefix // of mesh addresses
	Peers []ident.Node // sorted by index
	// Device is the index of the mesh device.
	Device int
	// Inner are the addresses of the peers whose packets travel in WireGuard.
	Inner map[uint32]netip.Addr
	// WireGuard's packets may be fragmented, so it measures its own paths.
	WireGuard interface {
		Carries(ctx context.Context, node uint32, payload int) bool
		Port() uint16
	}
}

// Target is where a peer's packets go.
func (t Tunnels) Target(peer ident.Node) Target {
	return Target{peer.Index, cmp.Or(t.Inner[peer.Index], peer.Underlay)}
}

// portTo is the UDP port that firewalls see on the way to a peer.
func (t Tunnels) portTo(peer ident.Node) uint16 {
	if t.Inner[peer.Index].IsValid() {
		return t.WireGuard.Port()
	}
	return t.Port
}

// Paths measures the paths to other nodes and remembers the results. Safe for concurrent use.
type Paths struct {
	ns  *link.NS
	log *slog.Logger

	mu    sync.Mutex
	sizes map[uint32]int // largest packet that reached a peer, by its index
	least int            // of all; 0: not known
	peer  uint32         // whose that is
	next  int            // peer that the next round begins with
}

// NewPaths returns Paths that send their probes from ns.
func NewPaths(ns *link.NS, log *slog.Logger) *Paths { return &Paths{ns: ns, log: log} }

// TunnelHeaders is what a tunnel adds to a packet.
func TunnelHeaders(local netip.Addr) int {
	if local.Is6() {
		return 40 + udpHeader + vxlanHeader + ethHeader
	}
	return 20 + udpHeader + vxlanHeader + ethHeader
}

// Measure probes the paths to the next peers with packets of up to full bytes. It reports whether the lowest path MTU changed.
func (p *Paths) Measure(ctx context.Context, t Tunnels, full int) (changed bool, err error) {
	if full <= minPathMTU || len(t.Peers) == 0 {
		return false, nil
	}
	pr, err := openProber(p.ns, t)
	if err != nil {
		return false, err
	}
	defer pr.close()
	var wg sync.WaitGroup
	tokens := make(chan struct{}, pathAtOnce)
	for _, peer := range p.some(t.Peers) {
		tokens <- struct{}{}
		wg.Go(func() {
			defer func() { <-tokens }()
			size := pr.measure(ctx, peer, full)
			if size > 0 {
				p.note(peer.Index, size)
			}
		})
	}
	wg.Wait()
	least, was, of := p.settle(t.Peers)
	if least != was && least > 0 && (was > 0 || least < full) {
		p.log.Warn("path MTU to other nodes changed", "bytes", least, "before", was, "device", full, "node", of)
		return true, nil
	}
	return false, nil
}

// some are the peers of one round.
func (p *Paths) some(peers []ident.Node) []ident.Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(peers) <= pathPeers {
		return peers
	}
	out := make([]ident.Node, pathPeers)
	for i := range out {
		out[i] = peers[(p.next+i)%len(peers)]
	}
	p.next = (p.next + pathPeers) % len(peers)
	return out
}

func (p *Paths) note(node uint32, size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sizes == nil {
		p.sizes = map[uint32]int{}
	}
	p.sizes[node] = size
}

// settle forgets nodes that are no longer peers, and finds the lowest path MTU.
func (p *Paths) settle(peers []ident.Node) (least, was int, hostname string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sizes := map[uint32]int{}
	was, p.peer = p.least, 0
	p.least = 0
	for _, n := range peers {
		size, ok := p.sizes[n.Index]
		if !ok {
			continue
		}
		sizes[n.Index] = size
		if p.least == 0 || size < p.least {
			p.least, p.peer, hostname = size, n.Index, n.Hostname
		}
	}
	p.sizes = sizes
	return p.least, was, hostname
}

// MTU returns the lowest path MTU, 0 if unknown, and the node to which that path leads.
func (p *Paths) MTU() (size int, peer uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.least, p.peer
}

// Size returns the path MTU to a peer, 0 if unknown.
func (p *Paths) Size(peer uint32) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sizes[peer]
}

// Fit lowers the MTU of a tunnel device to what all paths carry.
func (p *Paths) Fit(mtu int, local netip.Addr) int {
	if least, _ := p.MTU(); least > 0 {
		return min(mtu, least-TunnelHeaders(local))
	}
	return mtu
}
