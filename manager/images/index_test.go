package images

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// world plays nodes that get one blob. A step is 100 ms, in which a node gets one of the blob's parts.
type world struct {
	t     *testing.T
	x     *index
	now   time.Time
	nodes []*player
	parts int64

	upstream int64 // parts that the registry sent
	broken   func(n *player) bool
}

type player struct {
	id      string
	dead    bool
	done    bool
	gaveUp  bool
	offset  int64
	from    *player // nil: asks, or upstream
	up      bool
	barred  bool
	failed  []string
	waiting time.Time
}

func newWorld(t *testing.T, nodes int, parts int64) *world {
	w := &world{t: t, now: time.Unix(1_800_000_000, 0), parts: parts, broken: func(*player) bool { return false }}
	w.x = newIndex(w.now.Add(-time.Hour))
	for i := range nodes {
		w.nodes = append(w.nodes, &player{id: fmt.Sprint("n", i)})
	}
	return w
}

func (w *world) node(id string) *player {
	return w.nodes[slices.IndexFunc(w.nodes, func(p *player) bool { return p.id == id })]
}

func (w *world) ask(p *player) {
	if w.now.Before(p.waiting) {
		return
	}
	a := w.x.find(question{node: p.id, blob: key{1}, failed: p.failed, barred: p.barred,
		ready: func(id string) bool { return !w.node(id).dead }, late: func() bool { return false }}, w.now)
	switch {
	case len(a.sources) > 0:
		p.from = w.node(a.sources[0].node)
	case a.upstream:
		p.up = true
	case a.wait > 0:
		p.waiting = w.now.Add(a.wait)
	default:
		p.gaveUp = true
	}
}

func (w *world) step() {
	w.now = w.now.Add(100 * time.Millisecond)
	for _, p := range w.nodes {
		switch {
		case p.dead || p.done || p.gaveUp:
			continue
		case p.up && w.broken(p):
			p.up, p.barred = false, true
			for _, o := range w.nodes { // its peers see that nothing more comes
				if o.from == p {
					o.from, o.failed = nil, append(o.failed, p.id)
				}
			}
		case p.up:
			p.offset++
			w.upstream++
		case p.from == nil:
			w.ask(p)
		case p.from.dead:
			p.from, p.failed = nil, append(p.failed, p.from.id)
		case p.from.done || p.from.offset > p.offset:
			p.offset++
		}
		w.x.arriving(w.x.node(p.id), key{1}, p.offset, w.now)
		if p.offset == w.parts {
			p.done = true
			w.x.add(w.x.node(p.id), key{1})
		}
	}
}

// run plays until nobody waits any more, and returns the number of steps.
func (w *world) run(limit int) int {
	w.t.Helper()
	for i := range limit {
		if !slices.ContainsFunc(w.nodes, func(p *player) bool { return !p.dead && !p.done && !p.gaveUp }) {
			return i
		}
		w.step()
	}
	for _, p := range w.nodes {
		w.t.Logf("%+v", *p)
	}
	w.t.Fatalf("after %d steps somebody waits still", limit)
	return 0
}

func TestOneCopyFromUpstream(t *testing.T) {
	for _, n := range []int{1, 2, 8, 100} {
		w := newWorld(t, n, 50)
		steps := w.run(500)
		if w.upstream != 50 {
			t.Errorf("%d nodes: the registry sent %.2f copies, want 1", n, float64(w.upstream)/50)
		}
		if steps > 3*50 {
			t.Errorf("%d nodes: the last was ready after %d steps; one alone needs 50", n, steps)
		}
		for _, h := range w.x.nodes {
			if h.uploads != 0 || len(h.gets) != 0 {
				t.Errorf("%d nodes: when all is over, %s sends %d blobs and gets %d", n, h.id, h.uploads, len(h.gets))
			}
		}
	}
}

func TestTheNodeThatFetchesDies(t *testing.T) {
	w := newWorld(t, 8, 100)
	for range 50 {
		w.step()
	}
	first := w.nodes[slices.IndexFunc(w.nodes, func(p *player) bool { return p.up })]
	first.dead = true
	w.run(1000)
	if w.upstream > 120 {
		t.Errorf("the registry sent %.2f copies; the others had half of it when the first died", float64(w.upstream)/100)
	}
}

func TestTheLeaseEndsOnSilence(t *testing.T) {
	w := newWorld(t, 2, 10)
	w.step()
	silent := w.nodes[0]
	if !silent.up {
		t.Fatal("the first that asks does not fetch from upstream")
	}
	ask := func() answer {
		return w.x.find(question{node: "n1", blob: key{1}, failed: []string{"n0x"}, ready: func(string) bool { return true }, late: func() bool { return false }}, w.now)
	}
	if a := ask(); a.upstream {
		t.Error("two nodes fetch from upstream at a time")
	}
	w.now = w.now.Add(silentAfter + sweepEvery)
	if a := ask(); !a.upstream {
		t.Errorf("%s after the last word of the node that fetches: %+v, want it to be another's turn", silentAfter, a)
	}
}

func TestRegistryRefusesSome(t *testing.T) {
	w := newWorld(t, 5, 10)
	w.broken = func(p *player) bool { return p.id != "n3" } // its credential alone is good
	w.run(1000)
	for _, p := range w.nodes {
		if !p.done {
			t.Errorf("%s did not get what n3 can fetch", p.id)
		}
	}
	w = newWorld(t, 3, 10)
	w.broken = func(*player) bool { return true }
	w.run(1000)
	for _, p := range w.nodes {
		if !p.gaveUp {
			t.Errorf("%s does not say that nobody has the blob", p.id)
		}
	}
}

// TestChaos: whatever dies and fails, whoever lives gets the blob as long as one registry answers.
func TestChaos(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, 2+r.IntN(20), int64(1+r.IntN(60)))
		w.broken = func(p *player) bool { return p.id != w.nodes[0].id && r.IntN(20) == 0 }
		for range 2000 {
			w.step()
			if p := w.nodes[r.IntN(len(w.nodes))]; p != w.nodes[0] && r.IntN(30) == 0 {
				p.dead = true
			}
		}
		for _, p := range w.nodes {
			if !p.dead && !p.done {
				t.Fatalf("seed %d: %s is not done: %+v", seed, p.id, *p)
			}
		}
	}
}

// One copy crosses to a site, unless the node that gets it fails.
func TestCopiesStayInTheirSite(t *testing.T) {
	w, sites := newWorld(t, 0, 1), map[string]string{"east": "e", "west1": "w", "west2": "w"}
	w.x.add(w.x.node("east"), key{1})
	for _, c := range []struct{ node, failed, want string }{{"west1", "", "east"}, {"west2", "", "west1"}, {"west2", "west1", "east"}} {
		a := w.x.find(question{node: c.node, blob: key{1}, failed: []string{c.failed}, sites: sites, ready: func(string) bool { return true }}, w.now)
		if len(a.sources) != 1 || a.sources[0].node != c.want {
			t.Errorf("%+v: %+v", c, a)
		}
	}
}
