package machine

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

// A held worker serves, so the advice must not be to replace its machine.
func TestAdviceForANodeThatIsNotReady(t *testing.T) {
	for _, c := range []struct {
		name    string
		state   swarm.NodeState
		version string
		advice  string
	}{
		{"held for its age", swarm.NodeStateUnknown, "0.9.0", "skein upgrade --node a"},
		{"silent", swarm.NodeStateUnknown, api.PreviousRelease, "skein machine replace a"},
		{"old and down", swarm.NodeStateDown, "0.9.0", "skein machine replace a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := nodesOf("a")[0]
			n.Status.State = c.state
			n.Description.Engine.EngineVersion = c.version

			if got := unfinished(n); !strings.Contains(got, c.advice) {
				t.Errorf("got %q, want the advice %q", got, c.advice)
			}
		})
	}
}
