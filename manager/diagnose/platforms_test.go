package diagnose

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestAGlobalServiceOfAnotherPlatform(t *testing.T) {
	for _, tt := range []struct {
		name, arch string
		isProblem  bool
	}{
		{name: "no node suits it", arch: "arm64", isProblem: true},
		{name: "a node suits it", arch: "amd64"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			w.tasks = nil
			w.nodes[0].Description.Platform = swarm.Platform{OS: "linux", Architecture: "x86_64"}
			w.web.Spec.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}}
			w.web.Spec.TaskTemplate.Placement = &swarm.Placement{Platforms: []swarm.Platform{{OS: "linux", Architecture: tt.arch}}}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if got := summary(answer.Findings); err != nil || strings.Contains(got, "problem platform") != tt.isProblem {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}
