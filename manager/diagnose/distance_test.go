package diagnose

import (
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
)

func TestAdviceOnSites(t *testing.T) {
	type rows = []endpoint.NetStatusRow

	for _, tt := range []struct {
		name    string
		found   []Finding
		advises bool
	}{
		{"near nodes", checkSites(rows{{}, {DelayMillis: 12}}), false},
		{"a far node", checkSites(rows{{}, {DelayMillis: 80}}), true},
		{"it has a site", checkSites(rows{{}, {DelayMillis: 80, Site: "west"}}), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if (len(tt.found) > 0) != tt.advises || tt.advises && tt.found[0].Severity != checkup.Advice {
				t.Errorf("found %+v", tt.found)
			}
		})
	}
}
