package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/review"
)

func TestWhichBindsAreProjectFolders(t *testing.T) {
	stack := project.Project{Binds: []project.Bind{{Path: "../shared", Source: "/shared", Relative: true}}}
	stack.Services = []project.Service{binding("/app/data:/data", "/app/data/:/again", "/app/conf:/conf:ro", "/shared:/shared", "/srv/media:/media")}
	for _, name := range []string{"data", "conf", "unbound"} {
		stack.Binds = append(stack.Binds, project.Bind{Path: "./" + name, Source: "/app/" + name, Relative: true, Data: true})
	}

	p := &planner{request: &request{Project: stack}, facts: review.Facts{OfProject: map[string]bool{}}}
	for _, b := range p.Binds {
		p.facts.OfProject[b.Source] = b.Relative
	}
	if got := p.writableFolders(); !slices.Equal(got, []string{"/app/data"}) {
		t.Errorf("got %v", got)
	}
}

// binding returns a service with binds, each written as SOURCE:TARGET or SOURCE:TARGET:ro.
func binding(binds ...string) (s project.Service) {
	container := &swarm.ContainerSpec{}
	for _, text := range binds {
		parts := strings.Split(text, ":")
		container.Mounts = append(container.Mounts, mount.Mount{Type: mount.TypeBind, Source: parts[0], Target: parts[1], ReadOnly: len(parts) > 2})
	}

	s.Spec.TaskTemplate.ContainerSpec = container
	return s
}
