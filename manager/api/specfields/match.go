package specfields

import (
	"cmp"
	"fmt"
	"slices"
)

// pair is one entry in two specs. A side is nil where that spec lacks it.
type pair struct{ before, after *entry }

func (p pair) newest() *entry { return cmp.Or(p.after, p.before) }
func (p pair) oldest() *entry { return cmp.Or(p.before, p.after) }

func (e *entry) key() Key { return Key{Kind: e.kind, Name: e.name} }

// match pairs the entries of two specs: first those of the newer one in its order, then those that were removed.
func match(before, after []*entry) []pair {
	pairs := make([]pair, len(after))
	for i, e := range after {
		pairs[i].after = e
	}
	isPaired := map[*entry]bool{}

	// Of a repeated key, the last entries pair first: a variable has its last value.
	pairBy := func(keyOf func(*entry) Key) {
		waiting := map[Key][]*entry{}
		for _, e := range slices.Backward(before) {
			if !isPaired[e] {
				waiting[keyOf(e)] = append(waiting[keyOf(e)], e)
			}
		}
		for i, p := range slices.Backward(pairs) {
			if p.before != nil {
				continue
			}
			if key := keyOf(p.after); len(waiting[key]) > 0 {
				pairs[i].before = waiting[key][0]
				isPaired[waiting[key][0]] = true
				waiting[key] = waiting[key][1:]
			}
		}
	}
	pairBy((*entry).keyWithValues)
	pairBy((*entry).key)
	pairBy((*entry).secondKey)

	for _, e := range before {
		if !isPaired[e] {
			pairs = append(pairs, pair{before: e})
		}
	}
	return pairs
}

// keyWithValues tells apart entries that have the same key.
func (e *entry) keyWithValues() Key {
	if !e.isList() {
		return e.key()
	}
	return Key{e.kind, e.name, fmt.Sprint(e.options)}
}

// secondKey recognizes an entry whose key has changed.
func (e *entry) secondKey() Key {
	if e.knownBy == nil {
		return e.key()
	}
	key := Key{Kind: e.kind}
	for _, name := range e.knownBy {
		key.Option += e.options[name] + "\n"
	}
	return key
}
