package cli

import (
	"strings"
	"testing"
)

func TestExamplesStayPasteable(t *testing.T) {
	long := "skein " + strings.Repeat("x", 62)
	for _, tc := range []struct{ name, command, want string }{
		{"short", "skein ps", "  skein ps"},
		{"single quotes", long + " '30 2 * * *'", "  " + long + " \\\n    '30 2 * * *'"},
		{"double quotes", long + ` a="b c d e"`, "  " + long + " \\\n    a=\"b c d e\""},
		{"flag and value", long + " --to somebody", "  " + long + " \\\n    --to somebody"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := helpExamples(tc.command); got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}
