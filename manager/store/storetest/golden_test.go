package storetest

import (
	"strings"
	"testing"
)

func TestLostFields(t *testing.T) {
	recorded := parseJSON(t, []byte(`{"A": 1, "B": [{"C": true}]}`))
	for rewritten, want := range map[string]string{
		`{"A": 1, "B": [{"C": true, "New": 0}]}`: "",
		`{"A": 2, "B": [{"C": true}]}`:           "doc.A",
		`{"A": 1, "B": [{"Renamed": true}]}`:     "doc.B[0].C",
		`{"A": 1, "B": [null]}`:                  "doc.B[0]",
		`{}`:                                     "doc.A doc.B",
	} {
		lost := lostFields("doc", recorded, parseJSON(t, []byte(rewritten)))
		if got := strings.Join(lost, " "); got != want {
			t.Errorf("%s: lost %q, want %q", rewritten, got, want)
		}
	}
}
