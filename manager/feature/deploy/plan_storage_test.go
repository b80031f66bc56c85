package deploy

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/review"
)

func TestWhichBindsAreProjectFolders(t *testing.T) {
	var s project.Service
	s.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{}
	binds("/app/data:/data", "/app/data/:/again", "/app/conf:/conf:ro", "/shared:/shared", "/srv/media:/media")(&s)
	above := project.Bind{Path: "../shared", Source: "/shared", Relative: true}
	p := &planner{request: &request{Project: bound(s, found("/app/data"), found("/app/conf"), found("/app/unbound"), above)}, facts: review.Facts{OfProject: map[string]bool{}}}
	for _, b := range p.Binds {
		p.facts.OfProject[b.Source] = b.Relative
	}
	if got := p.writableFolders(); !slices.Equal(got, []string{"/app/data"}) {
		t.Errorf("got %v", got)
	}
}
