package deploy

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api/project"
	"skein/manager/store"
)

func TestTooLarge(t *testing.T) {
	services := func(n, size int) project.Project {
		var s project.Service
		s.Spec.Labels = map[string]string{"a": strings.Repeat("x", size)}
		return project.Project{Services: slices.Repeat([]project.Service{s}, n)}
	}
	for name, c := range map[string]struct {
		project.Project
		want bool
	}{
		"usual":         {services(500, 2000), false},
		"large specs":   {services(100, store.MaxDocumentBytes/100), true},
		"many objects":  {project.Project{Configs: make([]swarm.SecretSpec, project.MaxObjects+1)}, true},
		"large content": {project.Project{Configs: []swarm.SecretSpec{{Data: make([]byte, maxProject)}}}, true},
	} {
		if got := tooLarge(c.Project); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestStackDeployBesideABrokenService(t *testing.T) {
	for name, c := range map[string]struct {
		web           project.Progress
		detach, fails bool
	}{
		"detached":         {project.Progress{State: project.Succeeded}, true, false},
		"attached":         {project.Progress{State: project.Succeeded}, false, true},
		"a change is left": {project.Progress{State: project.Waiting, Action: project.Update}, true, true},
	} {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		d := project.Deploy{
			Verdict:  project.Verdict{State: project.Failed, Cause: &project.Cause{Service: "shop_init"}},
			Services: []project.Progress{{Name: "shop_init", State: project.Failed}, c.web},
		}
		if err := newRun(daemon.Client{}, cmd).followAsDocker(d, stack.Options{Detach: c.detach}); (err != nil) != c.fails {
			t.Errorf("%s: error %v, want one: %v", name, err, c.fails)
		}
	}
}
