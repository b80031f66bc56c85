package logsearch

import (
	"testing"
	"time"

	"skein/manager/api/logspb"
	"skein/manager/store"
)

func TestHowFarASearchHasLooked(t *testing.T) {
	since := func(oldest int64) *logspb.Found { return &logspb.Found{Oldest: &oldest} }
	twoTasks := func() []*logspb.Match { return []*logspb.Match{{Task: "web.1.abc"}, {Task: "web.2.xabc"}} }

	for _, test := range []struct {
		name       string
		task       string
		nodes      []*logspb.Found
		wantOldest int64 // 0 if the result must not tell
		wantLines  int
	}{
		{name: "the oldest line of all nodes", nodes: []*logspb.Found{since(7), since(5), since(9)}, wantOldest: 5},
		{name: "a node without logs", nodes: []*logspb.Found{since(7), since(0)}, wantOldest: 7},
		{name: "no logs at all", nodes: []*logspb.Found{since(0)}},
		{name: "a node that does not respond", nodes: []*logspb.Found{{Problem: "it is down"}, since(7)}, wantOldest: 7},
		{name: "a node of 0.16.0", nodes: []*logspb.Found{{}, since(7)}},
		{name: "a node has too many matches", nodes: []*logspb.Found{since(7), {Oldest: new(int64(5)), More: true}}},
		{name: "a node of 0.16.0 ignores the task", task: "abc", nodes: []*logspb.Found{{Matches: twoTasks()}}, wantLines: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := search{query: &logspb.Query{Limit: 10, Task: test.task}}
			for _, found := range test.nodes {
				s.merge(&store.Node{}, found)
			}
			s.finish()

			var want time.Time
			if test.wantOldest != 0 {
				want = time.Unix(0, test.wantOldest)
			}
			if got := s.found.Lines(s.problems); !got.Oldest.Equal(want) || len(got.Items) != test.wantLines {
				t.Errorf("got %+v, want %d lines and the oldest at %v", got, test.wantLines, want)
			}
		})
	}
}
