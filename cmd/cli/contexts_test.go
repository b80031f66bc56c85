package cli

import (
	"slices"
	"strings"
	"testing"

	"skein/cmd/cli/daemon"
)

func TestScopeOfVerbs(t *testing.T) {
	root := New("test")
	for _, verb := range slices.Concat(homeVerbs, clusterVerbs, membershipVerbs) {
		if descendant(root, verb) == nil {
			t.Errorf("there is no verb %q", verb)
		}
	}
	for want, lines := range map[daemon.Scope][]string{
		daemon.AnyManager: {"status", "service rm x", "port-forward x", "ps --all-nodes", "volume rm --node b x", "run --like web", "image policy"},
		daemon.HomeNode:   {"ps", "ps --all-nodes=false", "volume remove x", "volume rm --node= x", "system prune", "container prune", "swarm unlock"},
		daemon.Membership: {"swarm leave --force", "swarm init"},
	} {
		for _, line := range lines {
			cmd, args, err := New("test").Find(strings.Fields(line))
			if err == nil {
				err = cmd.ParseFlags(args)
			}
			if got := scopeOf(cmd); err != nil || got != want {
				t.Errorf("%s: got scope %d, want %d (%v)", line, got, want, err)
			}
		}
	}
}
