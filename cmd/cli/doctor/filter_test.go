package doctor

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/checkup"
)

func TestUnknownFilterValuesAreRefused(t *testing.T) {
	tests := []struct {
		name, filter string
		want         string // in the refusal; empty: accepted
	}{
		{"a check without findings", "check=no-limit", ""},
		{"capitals", "CHECK=No-Limit", ""},
		{"a condition", "check=two-servers", ""},
		{"a pattern", "check=no-*", ""},
		{"a check of a newer daemon", "check=brand-new", ""},
		{"any object", "object=service gone", ""},
		{"a typo", "check=no-limits", `did you mean "no-limit"?`},
		{"a typo in an exclusion", "check!=no-limits", `did you mean "no-limit"?`},
		{"nothing near", "check=everything", "no-health-check, no-limit"},
		{"a pattern that matches none", "check=xyz*", "no such check"},
		{"a severity", "severity=error", "problem, advice"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := refuseUnknownValues([]string{test.filter}, []checkup.Finding{{Check: "brand-new"}})
			if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
