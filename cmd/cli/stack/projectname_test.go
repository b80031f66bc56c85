package stack

import (
	"testing"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

func TestTheFilesOfAnotherProject(t *testing.T) {
	tests := []struct {
		name          string
		before, after []string // the name in each file
		isPurged      bool
		isRefused     bool
	}{
		{name: "another name", before: []string{"shop"}, after: []string{"blog"}, isRefused: true},
		{name: "the same name", before: []string{"shop"}, after: []string{"shop"}},
		{name: "a new stack", after: []string{"blog"}},
		{name: "a purged stack", before: []string{"shop"}, after: []string{"blog"}, isPurged: true},
		{name: "a name is added", before: []string{""}, after: []string{"blog"}},
		{name: "a name is dropped", before: []string{"shop"}, after: []string{""}},
		{name: "the same default", before: []string{"shop"}, after: []string{"${X:-shop}"}},
		{name: "another default", before: []string{"${X:-shop}"}, after: []string{"${X:-blog}"}, isRefused: true},
		{name: "only the override has it", before: []string{"", "shop"}, after: []string{"blog"}, isRefused: true},
		{name: "an override is dropped", before: []string{"shop", "staging"}, after: []string{"shop"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var source Source
			source.app.Purged = test.isPurged
			for _, name := range test.before {
				source.app.deployedFrom.Files = append(source.app.deployedFrom.Files, project.SourceFile{Text: "name: " + name})
			}
			for _, name := range test.after {
				source.files = append(source.files, stackfile.File{Text: []byte("name: " + name)})
			}

			if risks := source.otherProjectRisks("staging"); (len(risks) > 0) != test.isRefused {
				t.Errorf("got %v, want a refusal: %v", risks, test.isRefused)
			}
		})
	}
}
