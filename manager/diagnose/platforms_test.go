package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/reason"
)

func TestAGlobalServiceOfAnotherPlatform(t *testing.T) {
	for _, tt := range []struct {
		name       string
		hasOldTask bool
	}{
		{name: "a new service"},
		{name: "an update", hasOldTask: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld()
			if !tt.hasOldTask {
				w.tasks = nil
			}
			w.nodes[0].Description.Platform = swarm.Platform{OS: "linux", Architecture: "x86_64"}
			w.web.Spec.Mode = swarm.ServiceMode{Global: &swarm.GlobalService{}}
			w.web.Spec.TaskTemplate.Placement = &swarm.Placement{Platforms: []swarm.Platform{{OS: "linux", Architecture: "arm64"}}}

			w.taskWithReason("pending", "no suitable node (unsupported platform on 1 node)", reason.Reason{Code: reason.NoPlatform}, time.Minute)
			for i := range w.tasks {
				w.tasks[i].Slot = 0
				w.tasks[i].NodeID = "id-a"
			}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if got := summary(answer.Findings); err != nil || !strings.Contains(got, "problem platform") {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}
