package overlay

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// rounds has all hosts ping their peers at the same time, n times.
func (l *lab) rounds(n int) {
	l.t.Helper()
	for range n {
		var all sync.WaitGroup
		for _, h := range l.hosts {
			all.Go(func() {
				h.Driver.mu.Lock()
				tunnels := h.tunnels()
				h.Driver.mu.Unlock()
				if _, err := h.watcher.Round(context.Background(), tunnels); err != nil {
					l.t.Error(err)
				}
			})
		}
		all.Wait()
	}
}

// TestBlockedInFacts: the facts name peers that were silent in four rounds, and in which direction packets are lost, until they answer.
func TestBlockedInFacts(t *testing.T) {
	l := newLab(t, 3)
	l.setAll(nil, webMesh(1, 2, 3))
	expect := func(when string, unheard, unreached [3][]uint32) {
		t.Helper()
		for i, h := range l.hosts {
			f, err := h.Facts()
			if err != nil || !slices.Equal(f.Unheard, unheard[i]) || !slices.Equal(f.Unreached, unreached[i]) {
				t.Errorf("%s, host %d: nothing from %v, nothing to %v, %v; want %v and %v", when, i+1, f.Unheard, f.Unreached, err, unheard[i], unreached[i])
			}
		}
	}
	none := [3][]uint32{}
	l.rounds(2)
	expect("all is well", none, none)
	l.foreignAt(l.hosts[2].ns, unix.NFPROTO_IPV4, unix.NF_INET_LOCAL_IN, true, false)
	l.rounds(3)
	expect("after three rounds", none, none)
	l.rounds(1)
	expect("a closed firewall", [3][]uint32{2: {1, 2}}, [3][]uint32{{3}, {3}})
	for _, c := range []struct {
		nodes []uint32
		age   time.Duration
		want  bool
	}{{[]uint32{3}, time.Hour, true}, {[]uint32{2, 3}, time.Hour, false}, {[]uint32{3}, time.Millisecond, false}} {
		if got, err := l.hosts[0].NewlySilent(t.Context(), c.nodes, c.age); got != c.want || err != nil {
			t.Errorf("nodes %v silent for less than %v: %v, %v", c.nodes, c.age, got, err)
		}
	}
	l.foreignAt(l.hosts[2].ns, unix.NFPROTO_IPV4, unix.NF_INET_LOCAL_IN, false, false)
	l.rounds(1)
	expect("an open firewall", none, none)
	for _, h := range l.hosts {
		l.must(h.ns.Sysctl(map[string]string{"ipv4/icmp_echo_ignore_all": "1"}))
	}
	l.rounds(4)
	expect("hosts that answer no ping hear each other", none, [3][]uint32{{2, 3}, {1, 3}, {1, 2}})
}

// TestBlockedPaths: a firewall that lets no tunnel packets into one node is named by that node and by the others.
func TestBlockedPaths(t *testing.T) {
	l := newLab(t, 3)
	l.setAll(nil, webMesh(1, 2, 3))
	look := func() [3][]BlockedPath {
		t.Helper()
		var found [3][]BlockedPath
		var all sync.WaitGroup
		for i, h := range l.hosts {
			all.Go(func() {
				var err error
				if found[i], err = BlockedPaths(context.Background(), h.Driver); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		return found
	}
	for i, b := range look() {
		if len(b) != 0 {
			t.Errorf("all is well, host %d: %+v", i+1, b)
		}
	}
	l.foreignAt(l.hosts[2].ns, unix.NFPROTO_IPV4, unix.NF_INET_LOCAL_IN, true, false)
	found := look()
	if len(found[2]) != 2 || found[2][0].Heard || found[2][1].Heard {
		t.Errorf("the node behind the firewall: %+v", found[2])
	}
	for i, b := range found[:2] {
		if len(b) != 1 || b[0].Peer.Index != 3 || !b[0].Heard || !strings.Contains(b[0].State(), "let UDP port 4799 in") {
			t.Errorf("host %d: %+v", i+1, b)
		}
	}
}

// duringProbe calls a function when the probe first looks at its context, which is after it has listed the peers.
type duringProbe struct {
	context.Context
	once func()
}

func (d duringProbe) Err() error {
	d.once()
	return d.Context.Err()
}

func TestRemovedNodeIsNotBlocked(t *testing.T) {
	l := newLab(t, 2)
	l.setAll(nil, webMesh(1))
	h := l.hosts[0]
	alone := h.cfg
	alone.Peers = nil
	l.cut(2)
	remove := sync.OnceFunc(func() {
		if _, err := h.Set(t.Context(), alone); err != nil {
			t.Error(err)
		}
	})
	if found, err := BlockedPaths(duringProbe{t.Context(), remove}, h.Driver); len(found) > 0 || err != nil {
		t.Errorf("blocked: %+v, %v", found, err)
	}
}
