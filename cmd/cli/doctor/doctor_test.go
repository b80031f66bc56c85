package doctor

import (
	"io"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/checkup"
)

func TestFixAndExitCode(t *testing.T) {
	type list = []checkup.Finding
	safe := checkup.Finding{Severity: checkup.Problem, Cause: "drift", Fix: checkup.Fix{Safe: "/repair"}}
	unsafe, advice := checkup.Finding{Severity: checkup.Problem, Logs: []string{"\x1b[2J"}}, checkup.Finding{Severity: checkup.Advice}
	for _, c := range []struct {
		before, after list
		refusal       error
		posts         int
		fails         bool
		prints        string
	}{
		{prints: "No problem found."},
		{before: list{advice}, prints: "No problem found."},
		{before: list{unsafe}, fails: true, prints: `| \x1b[2J`},
		{before: append(slices.Repeat(list{advice}, 10), unsafe), fails: true, prints: "ADVICE 7 more"},
		{before: list{safe, advice}, after: list{advice}, posts: 1, prints: "FIXED"},
		{before: list{safe}, after: list{safe}, posts: 1, fails: true, prints: "PROBLEM"},
		{before: list{safe}, refusal: io.EOF, posts: 1, fails: true, prints: "PROBLEM"},
	} {
		posts := 0
		found, err := mend(c.before, func(string) error { posts++; return c.refusal }, func() (checkup.Examination, error) {
			return checkup.Examination{Findings: c.after}, nil
		})
		var b strings.Builder
		_ = printFindings(&b, found)
		if err = verdict(found, err); posts != c.posts || (err != nil) != c.fails || !strings.Contains(b.String(), c.prints) {
			t.Errorf("%+v: %d posts, error %v, printed %q", c, posts, err, &b)
		}
	}
}
