// Package immutable has a map whose versions share their memory. Handing a version out costs nothing, and finding the differences between
// two versions costs only what differs. A reader can therefore be given the whole state each time, skip versions, and still work
// incrementally.
package immutable

import (
	"hash/maphash"
	"iter"
	"slices"
)

// Map is an immutable hash trie, safe for concurrent use. The zero Map is empty. Maps that are == have the same content.
//
// The zero value of V stands for an absent key. V is usually a pointer to a record that nobody changes.
type Map[K, V comparable] struct {
	root *node[K, V]
	size int
}

// Change is a key that has different values in two maps. Old is zero for a key that was added, and New for one that was removed.
type Change[K, V comparable] struct {
	Key      K
	Old, New V
}

const (
	levelBits = 4
	fanOut    = 1 << levelBits
	maxDepth  = 64 / levelBits
	maxLeaf   = 16 // entries; a leaf with more is split while bits of the hash are left
)

var seed = maphash.MakeSeed()

// node is a branch, which has children, or a leaf, which has entries. A nil node is empty.
type node[K, V comparable] struct {
	children *[fanOut]*node[K, V]
	entries  []entry[K, V]
}

type entry[K, V comparable] struct {
	hash  uint64
	key   K
	value V
}

func childIndex(hash uint64, depth int) uint64 { return hash >> (depth * levelBits) % fanOut }

// From returns a Map with the content of a Go map.
func From[K, V comparable](plain map[K]V) Map[K, V] {
	var m Map[K, V]
	for key, value := range plain {
		m = m.With(key, value)
	}
	return m
}

// Len is the number of keys.
func (m Map[K, V]) Len() int { return m.size }

// Get returns the value of a key, or zero.
func (m Map[K, V]) Get(key K) V { return m.root.get(maphash.Comparable(seed, key), key, 0) }

// With returns the map in which key has the value. A zero value removes the key.
func (m Map[K, V]) With(key K, value V) Map[K, V] {
	var absent V
	hash := maphash.Comparable(seed, key)
	switch old := m.root.get(hash, key, 0); {
	case old == value:
		return m
	case old == absent:
		m.size++
	case value == absent:
		m.size--
	}
	m.root = m.root.with(entry[K, V]{hash, key, value}, 0)
	return m
}

// Without returns the map without a key.
func (m Map[K, V]) Without(key K) Map[K, V] {
	var absent V
	return m.With(key, absent)
}

// All walks the keys and values in no particular order.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.root.walk(func(e entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// Keys walks the keys in no particular order.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		m.root.walk(func(e entry[K, V]) bool { return yield(e.key) })
	}
}

// Values walks the values in no particular order.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.root.walk(func(e entry[K, V]) bool { return yield(e.value) })
	}
}

// Since walks the changes that lead from before to m, in no particular order. The maps need not be related, but only what they have from a
// common version is skipped unseen.
func (m Map[K, V]) Since(before Map[K, V]) iter.Seq[Change[K, V]] {
	return func(yield func(Change[K, V]) bool) { diff(before.root, m.root, 0, yield) }
}

func (n *node[K, V]) isBranch() bool { return n != nil && n.children != nil }

func (n *node[K, V]) get(hash uint64, key K, depth int) (value V) {
	for ; n.isBranch(); depth++ {
		n = n.children[childIndex(hash, depth)]
	}
	if n == nil {
		return value
	}
	for _, e := range n.entries {
		if e.hash == hash && e.key == key {
			return e.value
		}
	}
	return value
}

// with copies the path to an entry. It returns nil if nothing is left below n.
func (n *node[K, V]) with(e entry[K, V], depth int) *node[K, V] {
	if n.isBranch() {
		children := *n.children
		i := childIndex(e.hash, depth)
		children[i] = children[i].with(e, depth+1)
		if children == [fanOut]*node[K, V]{} {
			return nil
		}
		return &node[K, V]{children: &children}
	}
	var entries []entry[K, V]
	if n != nil {
		entries = append(make([]entry[K, V], 0, len(n.entries)+1), n.entries...)
		entries = slices.DeleteFunc(entries, func(old entry[K, V]) bool { return old.hash == e.hash && old.key == e.key })
	}
	var absent V
	if e.value != absent {
		entries = append(entries, e)
	}
	return newNode(entries, depth)
}

func newNode[K, V comparable](entries []entry[K, V], depth int) *node[K, V] {
	if len(entries) == 0 {
		return nil
	}
	if len(entries) <= maxLeaf || depth == maxDepth {
		return &node[K, V]{entries: entries}
	}
	var children [fanOut]*node[K, V]
	for _, e := range entries {
		i := childIndex(e.hash, depth)
		children[i] = children[i].with(e, depth+1)
	}
	return &node[K, V]{children: &children}
}

// walk visits the entries below n. It stops and returns false when visit does.
func (n *node[K, V]) walk(visit func(entry[K, V]) bool) bool {
	if n == nil {
		return true
	}
	if n.isBranch() {
		for _, child := range n.children {
			if !child.walk(visit) {
				return false
			}
		}
	}
	for _, e := range n.entries {
		if !visit(e) {
			return false
		}
	}
	return true
}

// diff compares the nodes at the same place of two tries. It stops and returns false when yield does.
func diff[K, V comparable](before, after *node[K, V], depth int, yield func(Change[K, V]) bool) bool {
	if before == after {
		return true
	}
	if before.isBranch() && after.isBranch() {
		for i := range fanOut {
			if !diff(before.children[i], after.children[i], depth+1, yield) {
				return false
			}
		}
		return true
	}
	// One side is at most a leaf, so all but a few entries of the other side are changes.
	changedOrRemoved := func(e entry[K, V]) bool {
		value := after.get(e.hash, e.key, depth)
		return value == e.value || yield(Change[K, V]{Key: e.key, Old: e.value, New: value})
	}
	added := func(e entry[K, V]) bool {
		var absent V
		return before.get(e.hash, e.key, depth) != absent || yield(Change[K, V]{Key: e.key, New: e.value})
	}
	return before.walk(changedOrRemoved) && after.walk(added)
}
