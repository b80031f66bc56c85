package requestspb

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestHeaviestGroups(t *testing.T) {
	one := func(key string, took int64) *Group { return &Group{Key: key, Requests: 1, Total: took, Longest: took} }

	tests := []struct {
		name        string
		added, want []*Group
	}{
		{name: "by total time", added: []*Group{one("a", 1), one("b", 5)}, want: []*Group{one("b", 5), one("a", 1)}},
		{
			name:  "the time at tasks goes before the wait",
			added: []*Group{one("a", 9), {Key: "b", Requests: 1, Total: 2, AtTask: 2, ReachedTask: 1}},
			want:  []*Group{{Key: "b", Requests: 1, Total: 2, AtTask: 2, ReachedTask: 1}, one("a", 9)},
		},
		{name: "a tie goes by the key", added: []*Group{one("b", 1), one("a", 1)}, want: []*Group{one("a", 1), one("b", 1)}},
		{name: "an empty group", added: []*Group{{Key: "a"}}},
		{
			name:  "one key from two nodes",
			added: []*Group{one("a", 5), {Key: "a", Requests: 3, Errors: 1, Shed: 2, Total: 6, Longest: 4}},
			want:  []*Group{{Key: "a", Requests: 4, Errors: 1, Shed: 2, Total: 11, Longest: 5}},
		},
		{
			name:  "the rest comes last, however heavy",
			added: []*Group{one("", 9), one("a", 3), one("b", 2), one("c", 1)},
			want:  []*Group{one("a", 3), one("b", 2), {Requests: 2, Total: 10, Longest: 9}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			groups := Groups{}
			for _, g := range test.added {
				groups.Add(g.Key, g)
			}

			got := groups.Heaviest(2)
			if !slices.EqualFunc(got, test.want, func(a, b *Group) bool { return proto.Equal(a, b) }) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
