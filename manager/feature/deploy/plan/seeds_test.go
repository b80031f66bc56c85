package plan

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func TestBindsForUntrackedFiles(t *testing.T) {
	for _, c := range []struct {
		name, path      string
		untracked, want []string
	}{
		{"the project", ".", []string{".env"}, []string{"./.env:/app/.env:ro"}},
		{"files and folders", "./src", []string{"a/key", "cache/", "b", "..."}, []string{"./src/a/key:/app/a/key:ro", "./src/b:/app/b:ro"}},
		{"only a folder", "./src", []string{"certs/"}, []string{"./src/certs/FILE:/app/certs/FILE:ro"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			stack := project.Project{Services: []project.Service{binding("/p:/app"), binding("/p:/app"), binding("/p:/www:ro")}}
			p := &planner{Request: &Request{Project: stack}}
			got := p.bindsForUntracked(project.Bind{Path: c.path, Source: "/p", Untracked: c.untracked})
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
