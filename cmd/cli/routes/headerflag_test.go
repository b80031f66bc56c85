package routes

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/route"
)

func TestHeaderFlag(t *testing.T) {
	old := map[string]string{"skein.routes.0": "a.test", "skein.routes.0.response-headers.x-a": "old", "skein.routes.1": "b.test"}
	tests := []struct {
		name    string
		edits   edits
		headers []string
		want    string
	}{
		{"all routes", edits{}, []string{"X-A: new", "Server:"}, "map[Server: X-A:new]map[Server: X-A:new]"},
		{"a named route", edits{set: []string{"b.test"}}, []string{`X-A: a="b:c", d`}, `map[X-A:old]map[X-A:a="b:c", d]`},
		{"another spelling", edits{set: []string{"a.test"}}, []string{"X-A: new"}, "map[X-A:new]map[]"},
		{"no colon", edits{}, []string{"X-A=1"}, `want "NAME: VALUE"`},
		{"a refused name", edits{}, []string{"Upgrade: x"}, "leave it out"},
		{"no route", edits{remove: []string{"a.test", "b.test"}}, []string{"X-A: 1"}, "has no route"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			test.edits.headers = test.headers
			labels, err := test.edits.apply(old)

			got := fmt.Sprint(err)
			for _, r := range route.Of(labels) {
				got += fmt.Sprint(r.ResponseHeaders)
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
