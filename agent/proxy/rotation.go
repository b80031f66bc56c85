package proxy

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
)

// rotation is the ready tasks of a route at one moment. Its lists do not change, so requests read them without a lock. They are sorted
// by cookie, which finds the task of a sticky client and, being a hash, mixes the tasks of different nodes.
type rotation struct {
	rest, canary pool // canary: those that the service's split names

	draining  []*backend  // out of rotation, and only asked for assets
	isHurried atomic.Bool // they know that a request waits for their successors
}

// membership says whether a task is in a rotation from now on.
type membership struct {
	backend *backend
	ready   bool
	drains  bool
	near    bool // it is in this node's site
}

func compareBackends(a, b *backend) int {
	return cmp.Or(strings.Compare(a.cookie, b.cookie), strings.Compare(a.task, b.task))
}

// rotate puts changes into effect, at most one for each task. Requests see all of them or none.
func (to *target) rotate(changes []membership) {
	slices.SortFunc(changes, func(a, b membership) int { return compareBackends(a.backend, b.backend) })
	for _, m := range changes {
		if m.ready && !to.hides(m.backend) {
			m.backend.wasPublic.Store(true)
		}
	}

	old := to.rotation.Load()
	next := &rotation{}
	next.rest.succeed(&old.rest, changes, func(m membership) bool { return m.ready && !to.isCanary(m.backend) })
	next.canary.succeed(&old.canary, changes, func(m membership) bool { return m.ready && to.isCanary(m.backend) })
	next.draining = merge(old.draining, changes, func(m membership) bool { return m.drains })
	to.service.ejector.keepHalf(next.rest.backends)
	to.rotation.Store(next)
}

// succeed fills a new pool from the one before it.
func (p *pool) succeed(old *pool, changes []membership, belongs func(membership) bool) {
	p.backends = merge(old.backends, changes, belongs)
	p.near = merge(old.near, changes, func(m membership) bool { return m.near && belongs(m) })
	// All nodes have the same order, and must not all begin with the same task.
	p.turn.Store(rand.Uint32() / 2)
}

// merge returns a copy of a sorted list with sorted changes applied. The tasks between two changes are copied without being read.
func merge(list []*backend, changes []membership, belongs func(membership) bool) []*backend {
	merged := make([]*backend, 0, len(list)+len(changes))
	for _, change := range changes {
		at, listed := slices.BinarySearchFunc(list, change.backend, compareBackends)
		merged = append(merged, list[:at]...)
		list = list[at:]
		if listed {
			list = list[1:]
		}
		if belongs(change) {
			merged = append(merged, change.backend)
		}
	}
	return append(merged, list...)
}

// withCookie returns the task that a sticky client's cookie names, and its pool. Both are nil if that task is not ready.
func (r *rotation) withCookie(cookie string) (*backend, *pool) {
	if cookie == "" {
		return nil, nil
	}
	for _, p := range []*pool{&r.rest, &r.canary} {
		at, found := slices.BinarySearchFunc(p.backends, cookie, func(b *backend, cookie string) int { return strings.Compare(b.cookie, cookie) })
		if found {
			return p.backends[at], p
		}
	}
	return nil, nil
}

func (r *rotation) hasReady() bool { return len(r.rest.backends)+len(r.canary.backends) > 0 }

func (to *target) isCanary(b *backend) bool {
	split := to.service.Split
	return split != nil && slices.Contains(split.Revisions, b.revision)
}

// poolOf returns the ready tasks that are on the same side of a canary as b.
func (to *target) poolOf(b *backend) *pool {
	if to.isCanary(b) {
		return &to.rotation.Load().canary
	}
	return &to.rotation.Load().rest
}

// pick chooses a task that was not tried; nil if there is none.
func (to *target) pick(s session, tried []*backend, trial trial) *backend {
	ready := to.rotation.Load()
	first, second, strict := &ready.rest, &ready.canary, false
	split := to.service.Split
	if split != nil {
		if s.version.draw(split) {
			first, second = second, first
		}
		strict = !divides(split) && len(first.backends) > 0
	}
	if b, side := ready.withCookie(s.task); b != nil && !slices.Contains(tried, b) && (!strict || side == first) {
		if !b.record.ejection.Load().endsSessions() || trial.covers(b) {
			return b
		}
		if divides(split) { // the client changes its task, and keeps its version
			first, second = &ready.rest, &ready.canary
		}
	}
	if split == nil && s.version.isNew { // the rolling update after a promotion takes nobody back
		if b := first.pick(choice{tried: tried, trial: trial, oldest: s.version.canary}); b != nil {
			return b
		}
	}
	if b := first.pick(choice{tried: tried, trial: trial}); b != nil || strict {
		return b
	}
	return second.pick(choice{tried: tried, trial: trial})
}
