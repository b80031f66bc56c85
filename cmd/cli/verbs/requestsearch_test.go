package verbs

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/requestspb"
)

func TestSearchingRequests(t *testing.T) {
	const always = "1970-01-01T00:00:00Z"
	list := requestspb.Result{Requests: []requestspb.Request{{Path: "/a"}, {Path: "/b"}}}

	tests := []struct {
		name                string
		search              requestSearch
		result              requestspb.Result
		wantSince, wantNote string
	}{
		{name: "no filter", result: list, wantNote: "Covers"},
		{name: "a match", search: requestSearch{filters: []string{"path=/a"}}, result: list, wantSince: always, wantNote: "Covers"},
		{
			name: "no match", search: requestSearch{since: "1m", filters: []string{"path=/c"}}, result: list,
			wantSince: "1m", wantNote: "Nothing matches path=/c among the newest requests (2 searched).",
		},
		{
			name: "no sum matches", search: requestSearch{by: "path", filters: []string{"path=/c"}}, result: requestspb.Result{Sums: []requestspb.Sum{{Key: "/a"}}},
			wantSince: always, wantNote: "Nothing matches path=/c among the largest sums of requests (1 searched).",
		},
		{name: "no request", search: requestSearch{names: []string{"shop"}, status: "5xx"}, wantNote: "Found no requests to shop with status 5xx."},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := test.search.query().Get("since"); got != test.wantSince {
				t.Errorf("asks since %q, want %q", got, test.wantSince)
			}

			var out, notes strings.Builder
			cmd := &cobra.Command{}
			cmd.SetOut(&out)
			cmd.SetErr(&notes)

			err := printRequests(cmd, &output.Options{Filters: test.search.filters}, test.search, test.result)
			if err != nil || !strings.HasPrefix(notes.String(), test.wantNote) {
				t.Errorf("notes %q and returns %v, want %q", notes.String(), err, test.wantNote)
			}
		})
	}
}
