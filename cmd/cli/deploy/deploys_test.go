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

func TestAStackStandsForItsRunningDeploy(t *testing.T) {
	entry := func(id string, source string, state project.State) project.Deploy {
		return project.Deploy{ID: id, Source: source, Verdict: project.Verdict{State: state}}
	}

	for _, c := range []struct {
		name    string
		history []project.Deploy
		want    string
	}{
		{"an edit during a deploy", []project.Deploy{entry("shop.3", project.FromUpdate, project.Running), entry("shop.2", project.FromDocker, project.Running)}, "shop.2"},
		{"an edit during its rollback", []project.Deploy{entry("shop.3", project.FromUpdate, project.Failed), entry("shop.2", project.FromDocker, project.RollingBack)}, "shop.2"},
		{"an update after a deploy", []project.Deploy{entry("shop.3", project.FromUpdate, project.Running), entry("shop.2", project.FromDocker, project.Succeeded)}, "shop.3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := runningOrNewest(c.history).ID; got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
