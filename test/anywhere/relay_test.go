package anywhere

import (
	"strings"
	"testing"
	"time"

	"skein/test/lib/lab"
)

// A closed UDP port breaks nothing, since a manager relays the traffic. So doctor, an alert and a join have to tell of it.
func TestClosedPortIsReported(t *testing.T) {
	t.Parallel()
	const manager, open, closed = 0, 1, 2
	r := &rig{lab.New(t, "al", 1, 2), t}
	r.run(manager, "skein cluster set encryption=on")
	r.pathsAre(all("direct"))

	r.restart(open)
	if out, _ := r.try(manager, "skein doctor --offline"); strings.Contains(out, "relays") {
		t.Errorf("after a restart:\n%s", out)
	}

	r.sh(r.Nodes[closed].Namespace, "nft 'table ip wall { chain in { type filter hook prerouting priority -400; iif != lo udp dport 51840 drop; }; }'")
	r.pathsAre(func(_, b int) string {
		if b == closed {
			return "relayed"
		}
		return "direct"
	})
	pair := r.name(open) + " and " + r.name(closed)
	r.refused(manager, "skein doctor --offline", pair)

	// The leader measures every five minutes, and soon after its election.
	r.restart(manager)
	r.Eventually(3*time.Minute, "the alert", func() (bool, string) {
		out, _ := r.try(manager, "skein alert ls --format json")
		return strings.Contains(out, pair) && strings.Contains(out, "UDP port 51840"), out
	})

	r.run(manager, "skein alert silence add --kind relayed --for 720h")
	if out := r.run(manager, "skein alert ls"); strings.Contains(out, "relayed") {
		t.Errorf("after the silence:\n%s", out)
	}

	token := r.run(manager, "skein swarm join-token -q worker")
	joinAgain := func(node int) string {
		r.run(node, "skein swarm leave")
		return r.run(node, "skein swarm join --advertise-addr %s --token %s %s:2377", r.Nodes[node].Address, token, r.Nodes[manager].Address)
	}
	if out := joinAgain(open); strings.Contains(out, "WARNING") {
		t.Errorf("a join with an open port:\n%s", out)
	}
	if out := joinAgain(closed); !strings.Contains(out, "UDP 51840 between "+r.name(manager)+" and "+r.name(closed)) {
		t.Errorf("a join with a closed port:\n%s", out)
	}
}
