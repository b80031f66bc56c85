// This file has the containers in which the driver keeps what follows from services and endpoints. Each record is counted in when it
// comes and counted out when it goes, by the same code, so the result does not depend on the order of the changes.

package overlay

import (
	"slices"

	"skein/runtime/immutable"
)

// The values of a parameter named delta.
const (
	countIn  = 1
	countOut = -1
)

// countChanges counts out the records that only before has, and counts in those that only now has.
func countChanges[R any](before, now immutable.Map[string, *R], count func(record *R, delta int)) {
	for c := range now.Since(before) {
		if c.Old != nil {
			count(c.Old, countOut)
		}
		if c.New != nil {
			count(c.New, countIn)
		}
	}
}

// counts says how many records need each key. A key goes with the last of them.
type counts[K comparable] map[K]int

func (c counts[K]) count(key K, delta int) {
	c[key] += delta
	if c[key] == 0 {
		delete(c, key)
	}
}

func (c counts[K]) has(key K) bool { return c[key] > 0 }

// groups has a set of members for each key.
type groups[K, M comparable] map[K]counts[M]

func (g groups[K, M]) count(key K, member M, delta int) {
	if g[key] == nil {
		g[key] = counts[M]{}
	}
	g[key].count(member, delta)
	if len(g[key]) == 0 {
		delete(g, key)
	}
}

// lists is like groups, and needs less memory where nearly all keys have one member.
type lists[K, M comparable] map[K][]M

func (l lists[K, M]) count(key K, member M, delta int) {
	switch {
	case delta == countIn:
		l[key] = append(l[key], member)
	case len(l[key]) == 1:
		delete(l, key)
	default:
		i := slices.Index(l[key], member)
		l[key] = slices.Delete(l[key], i, i+1)
	}
}
