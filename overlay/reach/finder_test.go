package reach

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// internet has the nodes 1 and 2 with public addresses, which relay, and 3 and 4 behind NAT.
type internet struct {
	mu      sync.Mutex
	finders [5]*Finder
	outside [5]netip.AddrPort
	noUDP   [5]bool
	dead    [5]bool
	loss    float64
	random  *rand.Rand
}

func at(a, b byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{a, 0, 0, b}), 51840)
}

func newInternet(ctx context.Context) *internet {
	n := &internet{outside: [5]netip.AddrPort{1: at(203, 1), at(203, 2), at(203, 3), at(203, 4)}, random: rand.New(rand.NewPCG(1, 2))}
	for self := uint32(1); self <= 4; self++ {
		cfg := Config{Self: self, Relays: []uint32{1, 2}}
		for i, advertised := range []netip.AddrPort{1: at(203, 1), at(203, 2), at(10, 2), at(10, 2)} {
			if i != 0 && uint32(i) != self {
				cfg.Peers = append(cfg.Peers, Peer{Index: uint32(i), Addr: advertised, Secrets: []Secret{{1<<i | 1<<self}}})
			}
		}
		n.finders[self] = NewFinder(func(to uint32, by Path, packet []byte) { n.send(self, to, by, packet) }, func() {})
		n.finders[self].Set(cfg)
	}
	for _, f := range n.finders[1:] {
		go f.Run(ctx)
	}
	return n
}

func (n *internet) send(from, to uint32, by Path, packet []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	lost := n.dead[from] || n.dead[to] || n.dead[by.Relay] || n.random.Float64() < n.loss
	if by.Relay == 0 {
		lost = lost || n.noUDP[from] || n.noUDP[to] || by.Addr != n.outside[to]
		by.Addr = n.outside[from]
	}
	if !lost {
		time.AfterFunc(40*time.Millisecond, func() { n.finders[to].Receive(by, packet) })
	}
}

func TestPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t.Context())
		for _, step := range []struct {
			name     string
			change   func()
			after    time.Duration
			from, to uint32
			want     Path
			works    bool
		}{
			{"behind NAT", func() { n.dead[2] = true }, time.Second, 1, 3, Path{Addr: at(203, 3)}, true},
			{"both behind NAT", func() {}, time.Second, 3, 4, Path{Relay: 1}, true},
			{"the relay dies", func() { n.dead[1], n.dead[2] = true, false }, 6 * time.Second, 3, 4, Path{Relay: 2}, true},
			{"a node without a daemon keeps its path", func() {}, time.Hour, 3, 1, Path{Addr: at(203, 1)}, false},
			{"a new address", func() { n.outside[3] = at(198, 3) }, 4 * time.Second, 2, 3, Path{Addr: at(198, 3)}, true},
			{"UDP is blocked", func() { n.noUDP[4] = true }, 6 * time.Second, 2, 4, Path{Relay: 2}, true},
			{"and let through", func() { n.noUDP[4] = false }, 4 * time.Second, 2, 4, Path{Addr: at(203, 4)}, true},
			{"loss", func() { n.loss = 0.01 }, 20 * time.Minute, 2, 4, Path{Addr: at(203, 4)}, true},
		} {
			n.mu.Lock()
			step.change()
			n.mu.Unlock()
			time.Sleep(step.after)
			if got := n.finders[step.from].Status(step.to); got.Path != step.want || got.Works != step.works {
				t.Errorf("%s: %v, works %v; want %v, %v", step.name, got.Path, got.Works, step.want, step.works)
			}
		}
	})
}

// Only a fresh answer, signed by the peer and on the path that it names, moves a path.
func TestForgedAnswers(t *testing.T) {
	f, evil, now := NewFinder(func(uint32, Path, []byte) {}, func() {}), Path{Addr: at(6, 6)}, time.Now()
	f.Set(Config{Self: 1, Peers: []Peer{{Index: 2, Addr: at(203, 2), Secrets: []Secret{{1}}}}})
	f.peers[2].unanswered = broken
	for name, packet := range map[string][]byte{
		"another secret":   probe{true, 2, 1, f.stamp(now), evil}.encode(Secret{2}),
		"another path":     probe{true, 2, 1, f.stamp(now), Path{Addr: at(203, 2)}}.encode(Secret{1}),
		"old":              probe{true, 2, 1, f.stamp(now.Add(-time.Minute)), evil}.encode(Secret{1}),
		"this node's own":  probe{true, 1, 2, f.stamp(now), evil}.encode(Secret{1}),
		"a probe repeated": probe{false, 2, 1, f.stamp(now), evil}.encode(Secret{1}),
	} {
		if f.Receive(evil, packet); f.Status(2).Path == evil {
			t.Fatalf("%s was believed", name)
		}
	}
	if f.Receive(evil, probe{true, 2, 1, f.stamp(time.Now()), evil}.encode(Secret{1})); f.Status(2).Path != evil {
		t.Error("a true answer was not believed")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(probe{true, 2, 1, 7, Path{Addr: at(203, 2)}}.encode(Secret{1}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := decode(b); ok && (Secret{1}).signed(b) && !bytes.HasPrefix(b, p.encode(Secret{1})) {
			t.Errorf("% x is read as %+v", b, p)
		}
	})
}
