package keptlogs

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/logspb"
	"skein/runtime/logs"
)

// logged returns a task that has written five lines, a second apart, into several files.
func logged(t *testing.T, name string) Task {
	task := Task{ID: name, Service: name, ServiceID: "id-" + name, Stack: "of-" + name, Path: filepath.Join(t.TempDir(), "json.log")}
	w, err := logs.Open(logs.Config{Path: task.Path, MaxSize: 150, MaxFiles: 9})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for i := range 5 {
		fmt.Fprintf(w.Stream("stdout", nil), "%s%d\n", name, i)
		time.Sleep(time.Second)
	}
	return task
}

func TestKeepAndSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, running := time.Now(), logged(t, "r")
		s := New(Config{Dir: filepath.Join(t.TempDir(), "logs"), Retention: time.Hour, MaxBytes: 900, Tasks: func() []Task { return []Task{running} }, Logger: slog.Default()})
		go s.Run(t.Context())
		for _, name := range []string{"a", "b", "c"} {
			task := logged(t, name)
			s.Keep(task)
			_ = os.RemoveAll(filepath.Dir(task.Path))
		}
		want := func(q *logspb.Query, want string) {
			t.Helper()
			q.Limit = 4
			found, err := s.Search(t.Context(), q)
			var got []string
			for _, m := range found.GetMatches() {
				got = append(got, string(m.Text))
			}
			if got := fmt.Sprint(strings.Join(got, " "), " ", found.GetMore(), found.GetProblem()); got != want || err != nil {
				t.Errorf("%v: got %q, %v, want %q", q, got, err, want)
			}
		}
		want(&logspb.Query{}, "c1 c2 c3 c4 true")
		want(&logspb.Query{Pattern: "0$"}, "r0 a0 b0 c0 false")
		want(&logspb.Query{Pattern: "[^4]$", Services: []string{"b"}}, "b0 b1 b2 b3 false")
		want(&logspb.Query{Pattern: "1", Stacks: []string{"of-a"}, StackServices: []string{"id-r"}}, "r1 a1 false")
		want(&logspb.Query{Since: start.Add(4 * time.Second).UnixNano(), Until: start.Add(5 * time.Second).UnixNano()}, "r4 a0 false")
		time.Sleep(time.Minute) // two fit
		want(&logspb.Query{Pattern: "0"}, "r0 b0 c0 false")
		time.Sleep(time.Hour)
		want(&logspb.Query{Pattern: "0"}, "r0 false")
	})
}

func TestSearchTellsTheOldestLine(t *testing.T) {
	for _, test := range []struct {
		name        string
		query       *logspb.Query
		wantMatches int
		wantOldest  time.Duration // after the first line of all; negative for none
	}{
		{name: "of all logs, although it does not match", query: &logspb.Query{Pattern: "4"}, wantMatches: 2},
		{name: "without a match", query: &logspb.Query{Pattern: "absent"}},
		{name: "of one task", query: &logspb.Query{Pattern: "4", Task: "b"}, wantMatches: 1, wantOldest: 5 * time.Second},
		{name: "without a log", query: &logspb.Query{Pattern: "4", Task: "c"}, wantOldest: -1},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				older := logged(t, "a")
				newer := logged(t, "b")
				s := New(Config{Dir: t.TempDir(), Tasks: func() []Task { return []Task{newer, older} }})

				test.query.Limit = 10
				found, err := s.Search(t.Context(), test.query)
				if err != nil {
					t.Fatal(err)
				}

				want := start.Add(test.wantOldest).UnixNano()
				if test.wantOldest < 0 {
					want = 0
				}
				if found.Oldest == nil || found.GetOldest() != want || len(found.Matches) != test.wantMatches {
					t.Errorf("got %v, want %d matches and the oldest line at %d", found, test.wantMatches, want)
				}
			})
		})
	}
}
