package immutable

import (
	"maps"
	"math/rand/v2"
	"testing"
)

// Every version keeps its content, and Since leads from any version to any other with no needless change.
func TestVersionsAgreeWithPlainMaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	versions, contents := []Map[int, int]{{}}, []map[int]int{{}}
	for round := range 200 {
		m, want := versions[round], maps.Clone(contents[round])
		shrinking := round%100 >= 30
		for range random.IntN(150) {
			key := random.IntN(600)
			if shrinking || random.IntN(4) == 0 {
				m = m.Without(key)
				delete(want, key)
			} else {
				want[key] = 1 + random.IntN(3)
				m = m.With(key, want[key])
			}
		}
		versions = append(versions, m)
		contents = append(contents, want)
	}
	for i, m := range versions {
		if got := maps.Collect(m.All()); !maps.Equal(got, contents[i]) || m.Len() != len(got) {
			t.Fatalf("version %d has length %d and %v, want %v", i, m.Len(), got, contents[i])
		}
		other := random.IntN(len(versions))
		for _, before := range []Map[int, int]{versions[max(i-1, 0)], versions[other], From(contents[other])} {
			got := maps.Collect(before.All())
			for c := range m.Since(before) {
				if c.Old == c.New || c.Old != got[c.Key] || c.New != m.Get(c.Key) {
					t.Fatalf("version %d: wrong change %+v", i, c)
				}
				got[c.Key] = c.New
			}
			maps.DeleteFunc(got, func(_, value int) bool { return value == 0 })
			if !maps.Equal(got, contents[i]) {
				t.Fatalf("the changes to version %d lead to %v, want %v", i, got, contents[i])
			}
		}
	}
}

func TestKeysWithTheSameHash(t *testing.T) {
	var root *node[int, int]
	for key := range 3 * maxLeaf {
		root = root.with(entry[int, int]{hash: 7, key: key, value: key + 1}, 0)
	}
	for key := range 3 * maxLeaf {
		if got := root.get(7, key, 0); got != key+1 {
			t.Fatalf("key %d has %d", key, got)
		}
		root = root.with(entry[int, int]{hash: 7, key: key}, 0)
	}
	if root != nil {
		t.Error("an empty trie keeps nodes")
	}
}
