package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
)

func TestLacks(t *testing.T) {
	const good = "Welcome!\nsystem=Linux\nkernel=6.1.0-18-amd64\narch=aarch64\nsystemd=yes\nformat=rpm\nfree=9000000 /usr/bin\n"
	for change, want := range map[string]string{
		"": "", "kernel=5.15.0": "", "kernel=5.14.0-427.el9.x86_64": "", "format=\ninstalled=yes": "",
		"kernel=5.14.21": "too old", "kernel=4.18.0-553.el8": "too old", "system=FreeBSD": "needs Linux", "arch=armv7l": "amd64 and arm64", "systemd=": "systemd",
		"format=": "neither dpkg nor rpm", "free=1000 /var": "disk of /var is full", "member=yes": "systemctl start", "port2377=yes": "have Docker leave",
	} {
		got := parseFacts(good + change).lacks()
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q: %q, want %q", change, got, want)
		}
	}
}

// nodesOf reads names. One in upper case is a manager, the first of them the leader; after "-" a node is down.
func nodesOf(names string) (nodes []swarm.Node) {
	led := false
	for _, word := range strings.Fields(names) {
		name := strings.ToLower(strings.TrimPrefix(word, "-"))
		n := swarm.Node{ID: name, Status: swarm.NodeStatus{State: swarm.NodeStateReady}}
		n.Description.Hostname, n.Spec.Role, n.Spec.Labels = name, swarm.NodeRoleWorker, map[string]string{labelSSH: name}
		if word != strings.ToLower(word) {
			n.Spec.Role, n.ManagerStatus, led = swarm.NodeRoleManager, &swarm.ManagerStatus{Leader: !led, Reachability: swarm.ReachabilityReachable}, true
		}
		if word[0] == '-' {
			n.Status.State = swarm.NodeStateDown
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func TestManagers(t *testing.T) {
	for _, c := range []struct {
		have, added string
		flag        int
		want        string
	}{
		{"", "a b", 0, "[]"}, {"", "a b c d", 0, "[b c]"}, {"A b", "c", 0, "[c b]"}, {"A B C", "d", 0, "[]"}, {"A -b", "c", 0, "[]"}, {"", "a b c", 1, "[]"}, {"A B C", "d e f", 5, "[d e]"},
	} {
		p := &plan{nodes: nodesOf(c.have)}
		for _, name := range strings.Fields(c.added) {
			p.hosts = append(p.hosts, &host{Machine: remote.Machine{Host: name}, facts: facts{"hostname": {name}}})
		}
		if p.entry = p.hosts[0]; c.have != "" {
			p.entry, _ = hostOf(p.nodes[0])
		}
		if err := p.checkMembers(); err != nil {
			t.Fatal(err)
		}
		if p.chooseManagers(c.flag); fmt.Sprint(p.promoted) != c.want {
			t.Errorf("%q and %q: promoted %v, want %s", c.have, c.added, p.promoted, c.want)
		}
	}
}

func TestRemovalKeepsAManager(t *testing.T) {
	for have, want := range map[string]string{"A B C d": "b d", "A B C": "b <nil>", "A b": "b b", "a B": "b <nil>", "A B c": "b <nil>", "A": "", "A -b": ""} {
		got := ""
		if r, err := planRemoval(nodesOf(have), "a"); err == nil {
			got = fmt.Sprint(r.entry, r.heir)
		}
		if got != want {
			t.Errorf("%q: the manager and the heir are %q, want %q", have, got, want)
		}
	}
}

func TestRebootOrder(t *testing.T) {
	nodes := nodesOf("A B c d")
	nodes[3].Spec.Labels[labelRebooting] = "active"
	order, err := rebootOrder(nodes, nil)
	got := ""
	for _, n := range order {
		got += n.ID
	}
	if err != nil || got != "dbca" {
		t.Errorf("order %q, %v", got, err)
	}
	if _, err := rebootOrder(nodes, []string{"a", "typo"}); err == nil {
		t.Error("an unknown name is taken")
	}
}
