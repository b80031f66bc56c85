package dispatcher

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
)

// This file decides which end of a broken tunnel gets the condition OVERLAY_BLOCKED, and when. One end of each is blamed, so that all
// nodes without the condition reach each other.

// tunnelEnd is a connected node, with the peers that do not answer its pings.
type tunnelEnd struct {
	index   uint32
	facts   *api.NodeFacts
	manager bool
	blocked bool // it has the condition already
}

// broken reports whether the tunnel between two nodes loses packets. No ping gets an answer when one direction is closed, so both must
// say it; one alone says it of a node that was down until a moment ago. If each hears the other, their firewalls only drop pings.
func broken(a, b tunnelEnd) bool {
	return a.misses(b) && b.misses(a) && (a.deafTo(b) || b.deafTo(a))
}

func (e tunnelEnd) deafTo(other tunnelEnd) bool {
	_, unheard := slices.BinarySearch(e.facts.GetUnheard(), other.index)
	return unheard
}

func (e tunnelEnd) misses(other tunnelEnd) bool {
	_, unreached := slices.BinarySearch(e.facts.GetUnreached(), other.index)
	return unreached || e.deafTo(other)
}

// suspect is a node with at least one broken tunnel.
type suspect struct {
	tunnelEnd
	brokenTo []uint32
	missed   int // connected peers, whether they have noticed yet or not
	unheard  int // of these
}

// blame returns the indexes of the nodes at fault. ends has all connected nodes by index.
func blame(ends map[uint32]tunnelEnd) map[uint32]bool {
	var suspects []suspect
	for _, end := range ends {
		s := suspect{tunnelEnd: end}
		for _, index := range slices.Concat(end.facts.GetUnheard(), end.facts.GetUnreached()) {
			other, connected := ends[index]
			if !connected || index == end.index {
				continue
			}
			s.missed++
			// With two nodes the direction proves little, and a worker's closed egress must not drive the tasks off the manager.
			if end.deafTo(other) && len(ends) > 2 {
				s.unheard++
			}
			if broken(end, other) {
				s.brokenTo = append(s.brokenTo, index)
			}
		}
		if len(s.brokenTo) > 0 {
			suspects = append(suspects, s)
		}
	}
	slices.SortFunc(suspects, func(a, b suspect) int {
		return cmp.Or(
			cmp.Compare(b.missed, a.missed),
			trueFirst(a.blocked, b.blocked),
			cmp.Compare(b.unheard, a.unheard), // firewalls mostly filter what comes in
			trueFirst(!a.manager, !b.manager),
			cmp.Compare(b.index, a.index), // the one that joined later
		)
	})
	blamed := map[uint32]bool{}
	for _, s := range suspects {
		if slices.ContainsFunc(s.brokenTo, func(other uint32) bool { return !blamed[other] }) {
			blamed[s.index] = true
		}
	}
	return blamed
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// soundAfter is for how long a node must go unblamed to lose the condition.
const soundAfter = 20 * time.Second

// blockedAfter is for how long a node must be blamed to get the condition. Even the shortest time outlasts what two nodes still say of
// each other when a partition has just healed.
func blockedAfter(stage api.Encryption) time.Duration {
	switch {
	case stage.Switching():
		return 15 * time.Second
	case stage == api.Encryption_ON:
		return 5 * time.Second // the nodes may be about to find a relay
	}
	return 3 * time.Second
}

// pathVerdict delays each change of a node's condition.
type pathVerdict struct {
	differsSince time.Time // zero while the blame agrees with the condition
}

// next returns whether the node has the condition from now on.
func (v *pathVerdict) next(blocked, blamed bool, stage api.Encryption, now time.Time) bool {
	if blamed == blocked {
		v.differsSince = time.Time{}
		return blocked
	}
	if v.differsSince.IsZero() {
		v.differsSince = now
	}
	wait := soundAfter
	if blamed {
		wait = blockedAfter(stage)
	}
	if now.Sub(v.differsSince) < wait {
		return blocked
	}
	v.differsSince = time.Time{}
	return blamed
}
