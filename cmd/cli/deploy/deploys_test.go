package deploy

import (
	"strings"
	"testing"

	"skein/cmd/cli/output"
	"skein/manager/api/project"
)

func TestAuthorFilterMatchesPersonOrNode(t *testing.T) {
	deploys := []project.Deploy{
		{ID: "shop.1", Author: "node n1"},
		{ID: "shop.2", Author: "node n1", ClaimedBy: "ann@laptop"},
		{ID: "shop.3", Author: "user ci"},
	}
	for _, test := range []struct{ name, filter, want string }{
		{"node", "author=node*", "shop.1 shop.2"},
		{"person", "author=ann@laptop", "shop.2"},
		{"not the node", "author!=node*", "shop.3"},
		{"not the person", "author!=ann*", "shop.1 shop.3"},
		{"another column", "comment=node*", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			err := deployTable.Print(&out, &output.Options{Quiet: true, Filters: []string{test.filter}}, deploys)
			if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != test.want {
				t.Errorf("got %q, %v; want %q", got, err, test.want)
			}
		})
	}
}
