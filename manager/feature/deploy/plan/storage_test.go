package plan

import (
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/review"
)

func TestWhichBindsAreProjectFolders(t *testing.T) {
	stack := project.Project{Binds: []project.Bind{{Path: "../shared", Source: "/shared", Relative: true}}}
	stack.Services = []project.Service{binding("/app/data:/data", "/app/data/:/again", "/app/conf:/conf:ro", "/shared:/shared", "/srv/media:/media")}
	for _, name := range []string{"data", "conf", "unbound"} {
		stack.Binds = append(stack.Binds, project.Bind{Path: "./" + name, Source: "/app/" + name, Relative: true, Data: true})
	}

	p := &planner{Request: &Request{Project: stack}, facts: review.Facts{OfProject: map[string]bool{}}}
	for _, b := range p.Binds {
		p.facts.OfProject[b.Source] = b.Relative
	}
	if got := p.writableFolders(); !slices.Equal(got, []string{"/app/data"}) {
		t.Errorf("got %v", got)
	}
}
