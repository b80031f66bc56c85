package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestAPlanNamesBothCommits(t *testing.T) {
	at := func(image, commit string) project.Project {
		p := shop(app("web", image))
		p.Source = &project.Source{Commit: project.Commit{ID: commit}}
		return p
	}
	change := func(live, next string, isOlder bool) project.CommitChange {
		return project.CommitChange{Live: project.Commit{ID: live}, New: project.Commit{ID: next}, IsOlder: isOlder}
	}

	tests := []struct {
		name, deployed, planned string
		want                    project.CommitChange
	}{
		{name: "a first deploy", planned: "a"},
		{name: "the same commit", deployed: "a", planned: "a"},
		{name: "no checkout", deployed: "a"},
		{name: "a new commit", deployed: "a", planned: "b", want: change("a", "b", false)},
		{name: "an old job is repeated", deployed: "a b", planned: "a", want: change("b", "a", true)},
		{name: "and then the new one", deployed: "a b a", planned: "b", want: change("a", "b", false)},
		{name: "it was never live", deployed: "a crash b", planned: "crash", want: change("b", "crash", false)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for commit := range strings.FieldsSeq(test.deployed) {
					want := project.Succeeded
					if commit == "crash" {
						want = project.RolledBack
					}
					c.deploy(at(commit, commit), want)
				}

				plan := c.plan(at("next", test.planned))
				if plan.Commits != test.want {
					c.Errorf("got %+v, want %+v", plan.Commits, test.want)
				}
				if other := c.plan(at("next", "other")); other.Digest != plan.Digest {
					c.Error("the commit changes the digest")
				}
			})
		})
	}
}
