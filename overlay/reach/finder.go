// Package reach finds a path for WireGuard's packets to each other node: its own address, the one from which it calls through NAT, or a relay.
//
// Signed probes on WireGuard's port try the paths and keep NAT open. A path is given up only for one that answers, so a node without a
// daemon, or of a version without probes, keeps its own. Nothing here can read the packets. Used by overlay/crypt.
package reach

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// round is the interval of probes to relays. All regular probes leave at its multiples, so that they share one wake-up.
	round = 2 * time.Second
	// Other peers get a probe every second round, or less often if there are many. NAT forgets a flow after 30 s.
	peersPerRound = 50
	slowest       = 20 * time.Second
	retry         = 400 * time.Millisecond // and twice the delay
	answerWithin  = 5 * time.Second
)

// What happens when so many probes in a row are unanswered, the newest included.
const (
	tryOthers = 2 // the peer's other address is tried
	tryRelays = 4
	broken    = 6
	slowDown  = 24
)

// Path leads to a node: by a relay if that is set, else to the address.
type Path struct {
	Addr  netip.AddrPort
	Relay uint32
}

// Config says who takes part. Nodes are named by their index.
type Config struct {
	Self   uint32
	Peers  []Peer
	Relays []uint32
}

// Peer is another node.
type Peer struct {
	Index uint32
	Addr  netip.AddrPort // advertised
	// Last, if valid, is where an earlier daemon reached it.
	Last netip.AddrPort
	// Secrets are those that it may sign with. This node uses the first.
	Secrets []Secret
}

// Status is what is known of a peer.
type Status struct {
	Path   Path
	Works  bool   // the path answers
	Secret Secret // of its newest probe; zero: none came
}

type peer struct {
	Peer
	Status
	callsFrom  netip.AddrPort // the source of its probes
	callsTo    netip.AddrPort // this node, as the peer sees it
	unanswered int            // probes in a row on Path
	delay      time.Duration  // round trip, up to retry: more is a pause of the peer
	sent, due  time.Time
}

// Finder chooses the paths. Its methods are safe for concurrent use.
type Finder struct {
	send    func(to uint32, by Path, packet []byte)
	changed func()
	wake    chan struct{}
	began   time.Time
	epoch   uint64 // of stamps; random, so that answers to an earlier daemon do not count

	mu     sync.Mutex
	self   uint32
	relays []uint32
	peers  map[uint32]*peer
	waits  map[uint64]chan struct{} // of Carries, by stamp
}

// NewFinder returns a Finder that calls changed when a Status is another. Neither function may block or call the Finder.
func NewFinder(send func(to uint32, by Path, packet []byte), changed func()) *Finder {
	return &Finder{send: send, changed: changed, wake: make(chan struct{}, 1), began: time.Now(), epoch: rand.Uint64(), waits: map[uint64]chan struct{}{}}
}

// Set takes up who takes part. Peers that are new or changed get a probe at once.
func (f *Finder) Set(cfg Config) {
	f.mu.Lock()
	defer f.mu.Unlock()
	peers := make(map[uint32]*peer, len(cfg.Peers))
	for _, c := range cfg.Peers {
		p := f.peers[c.Index]
		switch {
		case p == nil && c.Last.IsValid():
			p = &peer{Status: Status{Path: Path{Addr: c.Last}}}
		case p == nil || p.Addr != c.Addr:
			p = &peer{Status: Status{Path: Path{Addr: c.Addr}}}
		case p.Secrets[0] != c.Secrets[0]:
			p.due, p.unanswered = time.Time{}, min(p.unanswered, broken)
		}
		p.Peer, peers[c.Index] = c, p
	}
	f.self, f.relays, f.peers = cfg.Self, cfg.Relays, peers
	f.poke()
}

// Status is zero for a node that is no peer.
func (f *Finder) Status(index uint32) Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.peers[index]; p != nil {
		return p.Status
	}
	return Status{}
}

func (f *Finder) poke() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Run sends probes until ctx is done.
func (f *Finder) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-time.After(time.Until(f.step(time.Now()))):
		}
	}
}

// step sends the probes that are due, and returns when the next is.
func (f *Finder) step(now time.Time) (next time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next = now.Add(time.Hour)
	for _, p := range f.peers {
		if !p.due.After(now) {
			f.try(p, now)
		}
		if p.due.Before(next) {
			next = p.due
		}
	}
	return next
}

func (f *Finder) try(p *peer, now time.Time) {
	p.unanswered++
	p.sent, p.due = now, now.Add(retry+2*p.delay.Truncate(retry/8)) // near peers share a wake-up
	if p.unanswered >= slowDown {
		p.due = f.nextRound(p, now)
	}
	if p.unanswered >= broken && p.Works {
		p.Works = false
		f.changed()
	}
	paths := []Path{p.Path}
	if p.unanswered >= tryOthers || p.Path.Relay != 0 {
		paths = append(paths, Path{Addr: p.Addr}, Path{Addr: p.callsFrom})
	}
	if p.unanswered >= tryRelays {
		for _, r := range f.relays {
			paths = append(paths, Path{Relay: r})
		}
	}
	for i, path := range paths {
		if path != (Path{}) && !slices.Contains(paths[:i], path) {
			f.send(p.Index, path, probe{from: f.self, to: p.Index, stamp: f.stamp(now), path: path}.encode(p.Secrets[0]))
		}
	}
}

// nextRound spreads the peers over the rounds by their index.
func (f *Finder) nextRound(p *peer, now time.Time) time.Time {
	every := min(round*time.Duration(max(2, len(f.peers)/peersPerRound)), slowest)
	if slices.Contains(f.relays, p.Index) {
		every = round
	}
	return now.Add(every - (now.Sub(f.began)+round*time.Duration(p.Index))%every)
}

func (f *Finder) stamp(now time.Time) uint64 { return f.epoch + uint64(now.Sub(f.began)) }

// hasten has a peer probed as soon as its last probe had the time to come back.
func (f *Finder) hasten(p *peer) {
	if due := p.sent.Add(retry + 2*p.delay); due.Before(p.due) {
		p.due = due
		f.poke()
	}
}

// Receive takes a packet that came by a path, and reports whether it looks like a probe.
func (f *Finder) Receive(by Path, packet []byte) bool {
	m, ok := decode(packet)
	if !ok {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peers[m.from]
	if p == nil || m.to != f.self {
		return true
	}
	i := slices.IndexFunc(p.Secrets, func(s Secret) bool { return s.signed(packet) })
	if i < 0 {
		return true
	}
	before := p.Status
	p.Secret = p.Secrets[i]
	if !m.answer {
		f.asked(p, by, m)
	} else if m.path == by {
		f.answered(p, by, m.stamp)
	}
	if p.Status != before {
		f.changed()
	}
	return true
}

// asked answers a probe. Anybody may have repeated it, so its source is only worth a try.
func (f *Finder) asked(p *peer, by Path, m probe) {
	f.send(p.Index, by, probe{answer: true, from: f.self, to: p.Index, stamp: m.stamp, path: m.path}.encode(p.Secrets[0]))
	if !p.Works || by.Relay == 0 && (by.Addr != p.callsFrom || p.Path.Relay != 0) {
		f.hasten(p)
	}
	if by.Relay != 0 {
		return
	}
	if p.callsTo.IsValid() && p.callsTo != m.path.Addr && slices.Contains(f.relays, p.Index) { // this node has a new public address
		for _, other := range f.peers {
			f.hasten(other)
		}
	}
	p.callsFrom, p.callsTo = by.Addr, m.path.Addr
}

func (f *Finder) answered(p *peer, by Path, stamp uint64) {
	now := time.Now()
	age := f.stamp(now) - stamp
	if age > uint64(answerWithin) {
		return
	}
	if wait := f.waits[stamp]; wait != nil {
		close(wait)
		delete(f.waits, stamp)
	}
	better := p.unanswered >= tryRelays || by.Relay == 0 && (p.unanswered >= tryOthers || p.Path.Relay != 0)
	if by == p.Path || better {
		p.Path, p.Works, p.unanswered, p.delay, p.due = by, true, 0, min(time.Duration(age), retry), f.nextRound(p, now)
	}
}

// Carries reports whether a UDP payload of that size reaches a peer without being cut. One that is lost is sent twice more.
func (f *Finder) Carries(ctx context.Context, index uint32, size int) bool {
	f.mu.Lock()
	p := f.peers[index]
	if p == nil || !p.Works {
		f.mu.Unlock()
		return false
	}
	m, answer, wait := probe{from: f.self, to: index, stamp: f.stamp(time.Now()), path: p.Path}, make(chan struct{}), retry/4+2*p.delay
	packet := append(m.encode(p.Secrets[0]), make([]byte, max(0, size-probeSize))...)
	f.waits[m.stamp] = answer
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.waits, m.stamp)
	}()
	for range 3 {
		f.send(index, m.path, packet)
		select {
		case <-answer:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(wait):
		}
	}
	return false
}
