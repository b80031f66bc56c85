package verbs

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/requestspb"
)

func TestWhatIsShownOfCutResponses(t *testing.T) {
	const grace, drain, guide = "stop_grace_period", "drain.timeout", "docs/guides/streams.md"
	facts := []string{"a.test/x (7)", "200 cut", "REVISION", "CUT", grace, drain, guide}

	tests := []struct {
		name, by string
		result   requestspb.Result
		want     []string // of the facts
	}{
		{name: "a list without cuts", result: requestspb.Result{Requests: []requestspb.Request{{Status: 200}}}},
		{name: "sums without cuts", by: "path", result: requestspb.Result{Sums: []requestspb.Sum{{Requests: 1}}}},
		{
			name: "sums with cuts", by: "path", result: requestspb.Result{Sums: []requestspb.Sum{{Requests: 1}, {Requests: 1, Cut: 1}}},
			want: []string{"CUT"},
		},
		{
			name: "sums of two versions", by: "path", result: requestspb.Result{Sums: []requestspb.Sum{{Requests: 1, Revision: 3}, {Requests: 1, Revision: 4}}},
			want: []string{"REVISION"},
		},
		{
			name: "only WebSockets", result: requestspb.Result{Cuts: []requestspb.PathCuts{{Key: "a.test/x", WebSockets: 7}}},
			want: []string{"a.test/x (7)"},
		},
		{
			name: "event streams", result: requestspb.Result{Cuts: []requestspb.PathCuts{{Key: "a.test/x", WebSockets: 3, Streams: 4}}},
			want: []string{"a.test/x (7)", drain, guide},
		},
		{
			name: "downloads", result: requestspb.Result{Cuts: []requestspb.PathCuts{{Key: "a.test/x", Responses: 7}}},
			want: []string{"a.test/x (7)", grace, drain, guide},
		},
		{
			name: "a stream from before the counts", result: requestspb.Result{Requests: []requestspb.Request{{Status: 200, Cut: requestspb.CutStream}}},
			want: []string{"200 cut", drain, guide},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var printed strings.Builder
			cmd := &cobra.Command{}
			cmd.SetOut(&printed)
			cmd.SetErr(&printed)

			if err := printRequests(cmd, &output.Options{}, requestSearch{by: test.by}, test.result); err != nil {
				t.Fatal(err)
			}
			for _, fact := range facts {
				if want := slices.Contains(test.want, fact); strings.Contains(printed.String(), fact) != want {
					t.Errorf("%q is wanted: %v, in:\n%s", fact, want, &printed)
				}
			}
		})
	}
}
