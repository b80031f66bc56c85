package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestDistinctLines(t *testing.T) {
	for _, test := range []struct {
		name   string
		writes []string
		want   string
	}{
		{"repeats", []string{"1 of 2\nwait\n", "1 of 2\n", "2 of 2\n"}, "1 of 2\nwait\n2 of 2\n"},
		{"lines in pieces", []string{"id: ", "a\n", "id: ", "b\n"}, "id: a\nid: b\n"},
		{"countdown", []string{"in 5 seconds\n", "in 4 seconds\n"}, "in 5 seconds\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			w := &distinctLines{to: &out, seen: map[string]bool{}}
			for _, text := range test.writes {
				fmt.Fprint(w, text)
			}
			if out.String() != test.want {
				t.Errorf("got %q, want %q", &out, test.want)
			}
		})
	}
}
