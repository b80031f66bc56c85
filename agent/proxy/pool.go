package proxy

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// maxCompared bounds how many busy tasks one request chooses from, so that its cost does not grow with the service.
const maxCompared = 8

// pool is a set of tasks of which any may answer a request.
type pool struct {
	backends []*backend
	near     []*backend // those of them in this node's site
	turn     atomic.Uint32
}

// choice is one request's search for a task.
type choice struct {
	tried  []*backend
	oldest uint64   // tasks of earlier revisions are passed over
	only   []uint64 // and so are those of other revisions, unless it is nil
	trial  trial

	// The last resorts, in the order in which they are taken.
	onSlowNode, ejected, refusing *backend
}

// pick returns a task, in this node's site if there is a sound one. It returns nil only if all are tried or too old.
func (p *pool) pick(c choice) *backend {
	turn := p.turn.Add(1)
	b := p.leastBusy(p.near, turn, &c)
	// The only task of a site can be compared with others only if those get requests too.
	if b == nil || len(p.near) == 1 && b.record.failsRepeatedly() {
		b = cmp.Or(p.leastBusy(p.backends, turn, &c), b)
	}
	return cmp.Or(b, c.onSlowNode, c.ejected, c.refusing)
}

// leastBusy returns the task whose turn it is, unless one of the next has fewer open requests.
func (p *pool) leastBusy(list []*backend, turn uint32, c *choice) *backend {
	var best *backend
	compared := 0
	for i := range uint32(len(list)) {
		b := list[(turn+i)%uint32(len(list))]
		if !c.admits(b) {
			continue
		}
		switch {
		case best == nil:
			best = b
			p.turn.Add(i) // or this task would get the turns of all that were passed over
			if c.trial.covers(b) {
				return b
			}
		case c.trial.covers(b), b.record.failures.Load() > 0:
			// It gets its own turns only. A task that fails fast has the fewest open requests, and would draw all.
		case b.open.Load() < best.open.Load():
			best = b
		}
		compared++
		if best.open.Load() == 0 || compared == maxCompared {
			break
		}
	}
	return best
}

// admits reports whether nothing speaks against a task. One that is better than none is kept as a last resort.
func (c *choice) admits(b *backend) bool {
	switch {
	case c.excludes(b.revision), slices.Contains(c.tried, b):
	case b.failing():
		c.refusing = b
	case b.node.slow():
		c.onSlowNode = cmp.Or(c.onSlowNode, b)
	case b.record.ejection.Load().keepsOut() && !c.trial.covers(b):
		c.ejected = cmp.Or(c.ejected, b)
	default:
		return true
	}
	return false
}
