package ledger

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

func TestCommitInForce(t *testing.T) {
	deployOf := func(commit string, state project.State) *Record {
		return &Record{Deploy: project.Deploy{Commit: project.Commit{ID: commit}, Verdict: project.Verdict{State: state}}}
	}
	good := deployOf("old", project.Succeeded)
	failed := deployOf("failed", project.Failed)
	rolledBack := deployOf("bad", project.RolledBack)
	stands := deployOf("stands", project.Failed)
	stands.Stands = true

	tests := []struct {
		name    string
		deploys []*Record
		want    string
	}{
		{name: "no deploy"},
		{name: "the newest", deploys: []*Record{deployOf("new", project.Succeeded), good}, want: "new"},
		{name: "in progress", deploys: []*Record{deployOf("new", project.Running), good}, want: "old"},
		{name: "rolled back", deploys: []*Record{rolledBack, good}, want: "old"},
		{name: "failed and left", deploys: []*Record{failed, good}, want: "failed"},
		{name: "rolled back with a failed one", deploys: []*Record{rolledBack, failed, good}, want: "old"},
		{name: "rolled back to one that stands", deploys: []*Record{rolledBack, stands, good}, want: "stands"},
		{name: "a deploy without a commit", deploys: []*Record{deployOf("", project.Succeeded), good}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := commitInForce(test.deploys).ID; got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestCommitsOfUpdatesByHand(t *testing.T) {
	running := func(image string) Service {
		return Service{Spec: &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}}}
	}
	ofSetting := handUpdate{before: running("web:1"), after: running("web:1"), state: project.Succeeded}
	ofImage := handUpdate{before: running("web:1"), after: running("web:2"), state: project.Succeeded}
	rolledBack := ofImage
	rolledBack.state = project.RolledBack

	tests := []struct {
		name    string
		updates []handUpdate // the newest first
		want    string       // of the newest
	}{
		{name: "a setting", updates: []handUpdate{ofSetting}, want: "3f7a044-dirty"},
		{name: "an image", updates: []handUpdate{ofImage}},
		{name: "a setting after an image", updates: []handUpdate{ofSetting, ofImage}},
		{name: "a setting after an image that was rolled back", updates: []handUpdate{ofSetting, rolledBack}, want: "3f7a044-dirty"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			newest := Entry{Record: &Record{}}
			addCommits([]Entry{newest}, test.updates, project.Commit{ID: "3f7a0447"})
			if got := newest.Commit.Short(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
