package images

import (
	"cmp"
	"slices"
	"time"
)

const (
	maxBlobsPerNode = 50_000 // of which one node is remembered to have them
	maxUploads      = 6      // blobs that one node is asked to send at a time; its own bound is higher
	maxSources      = 3      // named in one answer
	silentAfter     = 8 * time.Second
	stuckAfter      = 30 * time.Second // a fetch from upstream without a byte more: another node may try
	sweepEvery      = time.Second
	settling        = 5 * time.Second // of a new leader: not all nodes have reported yet
	askAgain        = 200 * time.Millisecond
)

// key is a SHA-256 digest.
type key [32]byte

// index knows which node has which blob and which nodes are getting one. It decides nothing but who fetches from whom. It has no clock: now is
// the caller's. One goroutine at a time.
type index struct {
	began time.Time
	swept time.Time // when silent fetches were ended last
	nodes map[string]*holder
	blobs map[key]*blob
}

// holder is a node with what it reported.
type holder struct {
	id      string
	has     map[*blob]struct{}
	gets    map[*blob]struct{}
	uploads int // fetches of others that it was named as the first source for
}

type blob struct {
	key     key
	holders []*holder
	fetches []*fetch // in the order in which they began; each may take from those before it, so that nobody waits for himself
}

// fetch is one node's getting a blob.
type fetch struct {
	node     *holder
	from     *holder // its first source; nil: upstream, or it waits
	upstream bool    // it fetches from the registry, for all
	barred   bool    // the registry gave it nothing
	seen     time.Time
	offset   int64
	moved    time.Time // when offset grew last
}

func newIndex(now time.Time) *index {
	return &index{began: now, nodes: map[string]*holder{}, blobs: map[key]*blob{}}
}

func (x *index) node(id string) *holder {
	n := x.nodes[id]
	if n == nil {
		n = &holder{id: id, has: map[*blob]struct{}{}, gets: map[*blob]struct{}{}}
		x.nodes[id] = n
	}
	return n
}

func (x *index) blob(k key) *blob {
	b := x.blobs[k]
	if b == nil {
		b = &blob{key: k}
		x.blobs[k] = b
	}
	return b
}

// tidy forgets a blob that nobody has or gets.
func (x *index) tidy(b *blob) {
	if len(b.holders) == 0 && len(b.fetches) == 0 {
		delete(x.blobs, b.key)
	}
}

// add notes that a node has a blob; it gets it no more.
func (x *index) add(n *holder, k key) {
	b := x.blob(k)
	x.endFetch(b, n)
	if _, ok := n.has[b]; ok || len(n.has) >= maxBlobsPerNode {
		x.tidy(b)
		return
	}
	n.has[b] = struct{}{}
	b.holders = append(b.holders, n)
}

func (x *index) drop(n *holder, b *blob) {
	delete(n.has, b)
	b.holders = slices.DeleteFunc(b.holders, func(h *holder) bool { return h == n })
	x.tidy(b)
}

// forget removes all that is known of a node.
func (x *index) forget(id string) {
	n := x.nodes[id]
	if n == nil {
		return
	}
	for b := range n.has {
		x.drop(n, b)
	}
	for b := range n.gets {
		x.endFetch(b, n)
		x.tidy(b)
	}
	delete(x.nodes, id)
}

func (x *index) endFetch(b *blob, n *holder) {
	delete(n.gets, b)
	b.fetches = slices.DeleteFunc(b.fetches, func(f *fetch) bool {
		if f.node == n {
			f.leave()
		}
		return f.node == n
	})
}

// leave gives back what the fetch counts for at its source.
func (f *fetch) leave() {
	if f.from != nil {
		f.from.uploads--
		f.from = nil
	}
}

// arriving notes how far one of a node's fetches is.
func (x *index) arriving(n *holder, k key, offset int64, now time.Time) {
	b := x.blobs[k]
	if b == nil {
		return
	}
	for _, f := range b.fetches {
		if f.node == n {
			f.seen = now
			if offset > f.offset {
				f.offset, f.moved = offset, now
			}
		}
	}
}

// sweep ends the fetches of which nothing was heard for too long, and with them the lease on upstream.
func (x *index) sweep(now time.Time) {
	if now.Sub(x.swept) < sweepEvery {
		return
	}
	x.swept = now
	for _, n := range x.nodes {
		for b := range n.gets {
			if slices.ContainsFunc(b.fetches, func(f *fetch) bool { return f.node == n && now.Sub(f.seen) > silentAfter }) {
				x.endFetch(b, n)
				x.tidy(b)
			}
		}
	}
}

// question is one node's wish to get a blob.
type question struct {
	node   string
	blob   key
	failed []string          // nodes that did not deliver it
	barred bool              // nor did the registry
	sites  map[string]string // by node
	// ready reports whether a node can be reached; late whether some that can have not reported yet.
	ready func(node string) bool
	late  func() bool
}

// answer says where to get it: from sources, the best first, from upstream, or after a while. None of them: nobody can have it.
type answer struct {
	sources  []source
	upstream bool
	wait     time.Duration
}

type source struct {
	node     string
	arriving bool
}

// find chooses sources for a fetch. Per blob one node at a time is told to fetch from upstream.
func (x *index) find(q question, now time.Time) answer {
	x.sweep(now)
	b, me := x.blob(q.blob), x.node(q.node)
	me.gets[b] = struct{}{}
	f := b.begin(me, q.barred, now)
	usable := func(n *holder) bool { return n != me && !slices.Contains(q.failed, n.id) && q.ready(n.id) }
	near := func(n *holder) bool { return q.sites[me.id] != "" && q.sites[n.id] == q.sites[me.id] && usable(n) }
	serves := usable
	if slices.ContainsFunc(b.holders, near) || slices.ContainsFunc(b.before(f, now), near) { // one copy crosses to a site
		serves = near
	}
	busy := false
	var found []source
	var first *holder
	offer := func(n *holder, arriving bool) {
		if n.uploads >= maxUploads {
			busy = true
			return
		}
		if first == nil {
			first = n
		}
		found = append(found, source{n.id, arriving})
	}
	for _, n := range byLoad(b.holders) {
		if serves(n) && len(found) < maxSources {
			offer(n, false)
		}
	}
	if len(found) == 0 {
		for _, n := range byLoad(b.before(f, now)) {
			if serves(n) && len(found) < maxSources {
				offer(n, true)
			}
		}
	}
	switch {
	case len(found) > 0:
		f.from = first
		first.uploads++
		return answer{sources: found}
	case busy, b.fetchedUpstream(f, now, usable), now.Sub(x.began) < settling && q.late():
		return answer{wait: askAgain}
	case !q.barred:
		f.upstream, f.moved = true, now
		return answer{upstream: true}
	case slices.ContainsFunc(b.fetches, func(o *fetch) bool { return o != f && !o.barred && usable(o.node) }):
		return answer{wait: askAgain} // that one's registry may answer
	}
	x.endFetch(b, me)
	x.tidy(b)
	return answer{}
}

// begin finds or makes the node's fetch, without a source. One that the registry gave nothing to stands behind all others: any may help it.
func (b *blob) begin(n *holder, barred bool, now time.Time) *fetch {
	i := slices.IndexFunc(b.fetches, func(f *fetch) bool { return f.node == n })
	if i < 0 {
		b.fetches = append(b.fetches, &fetch{node: n, moved: now})
		i = len(b.fetches) - 1
	}
	f := b.fetches[i]
	f.leave()
	f.seen, f.upstream = now, false
	if barred && !f.barred {
		b.fetches = append(slices.Delete(b.fetches, i, i+1), f)
	}
	f.barred = barred
	return f
}

// before lists the nodes whose bytes f may follow: those that began earlier and get some.
func (b *blob) before(f *fetch, now time.Time) []*holder {
	var out []*holder
	for _, o := range b.fetches {
		if o == f {
			break
		}
		if o.from != nil || o.upstream && now.Sub(o.moved) < stuckAfter {
			out = append(out, o.node)
		}
	}
	return out
}

// fetchedUpstream reports whether another node that f may hope for gets the blob from the registry.
func (b *blob) fetchedUpstream(f *fetch, now time.Time, usable func(*holder) bool) bool {
	return slices.ContainsFunc(b.fetches, func(o *fetch) bool {
		return o != f && o.upstream && now.Sub(o.moved) < stuckAfter && usable(o.node)
	})
}

// byLoad orders nodes by what they send already.
func byLoad(ns []*holder) []*holder {
	out := slices.Clone(ns)
	slices.SortStableFunc(out, func(a, b *holder) int { return cmp.Compare(a.uploads, b.uploads) })
	return out
}
