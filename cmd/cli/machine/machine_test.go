package machine

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/manager/api"
)

func TestLacks(t *testing.T) {
	const good = "Welcome!\nsystem=Linux\nkernel=6.1.0-18-amd64\narch=aarch64\nsystemd=yes\nformat=rpm\nfree=9000000 /usr/bin\n"
	for change, want := range map[string]string{
		"": "", "kernel=5.15.0": "", "kernel=5.14.0-427.el9.x86_64": "", "format=\ninstalled=yes": "",
		"kernel=5.14.21": "too old", "kernel=4.18.0-553.el8": "too old", "system=FreeBSD": "needs Linux", "arch=armv7l": "amd64 and arm64", "systemd=": "systemd",
		"format=": "neither dpkg nor rpm", "free=1000 /var": "disk of /var is full", "port2377=yes": "Docker Swarm",
		"installed=yes\nversion=0.13.0": "too old to join", "installed=yes\nversion=" + api.PreviousRelease: "",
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

func TestDrawbacks(t *testing.T) {
	for text, want := range map[string]string{"webserver=": "", "webserver=nginx": "nginx", "nomemory=yes": "cgroup_enable=memory"} {
		got := parseFacts(text).drawbacks()
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// hostCalled has a public address, unless it is called "home".
func hostCalled(name string) *host {
	h := &host{Machine: remote.Machine{Host: name}}
	h.address = netip.AddrFrom4([4]byte{203, 0, 113, name[0]})
	if name == "home" {
		h.address = netip.MustParseAddr("192.168.1.5")
	}
	return h
}

// plannerOf has looked at these nodes, and reached the ready ones.
func plannerOf(names string) *planner {
	p := newPlanner(nil, io.Discard, consent{})
	p.nodes = nodesOf(names)
	for i, n := range p.nodes {
		h := hostCalled(n.ID)
		h.nodeID = n.ID
		p.nodes[i].Status.Addr = h.address.String()
		if isReady(n) {
			p.hosts[n.ID] = h
		}
		if isLeader(n) {
			p.via = h
		}
	}
	return p
}

func TestPlanRoles(t *testing.T) {
	for _, c := range []struct {
		have, added, removed, remembered string
		requested                        int
		promoted, demoted                string
	}{
		{added: "a b", promoted: "a"},
		{added: "a b c d", promoted: "a b c"},
		{added: "a b c", requested: 1, promoted: "a"},
		{added: "home a", promoted: "a"},
		{have: "A b", added: "c", promoted: "c b"},
		{have: "A b", added: "c", remembered: "1"},
		{have: "A -b", added: "c"},
		{have: "A B C", added: "d"},
		{have: "A B C", added: "d e f", requested: 5, promoted: "d e"},
		{have: "A B C", requested: 1, demoted: "b c"},
		{have: "A B -C"},
		{have: "A B -C", added: "d", promoted: "d"},
		{have: "A B C D -E", added: "f", removed: "e", promoted: "f"},
		{have: "A B C d", removed: "a", promoted: "d"},
		{have: "A B C home", removed: "c", demoted: "b"},
		{have: "A B C", removed: "c", remembered: "3"},
		{have: "A b", removed: "a", promoted: "b"},
		{have: "A home", removed: "a"},
	} {
		p := plannerOf(c.have)
		p.swarm.Spec.Labels = map[string]string{labelManagers: c.remembered}
		var named []*host
		for name := range strings.FieldsSeq(c.added) {
			named = append(named, hostCalled(name))
		}
		changes := p.planRoles(without(p.nodes, c.removed), named, c.requested)
		var promoted, demoted []string
		for _, h := range changes.promote {
			promoted = append(promoted, h.Host)
		}
		for _, n := range changes.demote {
			demoted = append(demoted, n.ID)
		}
		if strings.Join(promoted, " ") != c.promoted || strings.Join(demoted, " ") != c.demoted {
			t.Errorf("%+v: promotes %v and demotes %v", c, promoted, demoted)
		}
	}
}

func TestLoginOf(t *testing.T) {
	for _, c := range []struct{ user, own, want string }{
		{user: "root", want: "admin@b"},
		{user: "bob", want: "bob@b"},
		{user: "bob", own: "alias", want: "alias"},
	} {
		p := plannerOf("A b")
		p.nodes[0].Spec.Labels[labelSSH] = "root@a"
		p.nodes[1].Spec.Labels[labelSSH] = "admin@b"
		p.via.User = c.user
		if c.own != "" {
			p.context.logins = map[string]remote.Machine{"b": {Host: c.own}}
		}
		if got, _ := p.loginOf(p.nodes[1]); got.String() != c.want {
			t.Errorf("%+v: logs in at %s", c, got)
		}
	}
}

func TestContextKeepsItsHomeWhileThatManages(t *testing.T) {
	for nodes, want := range map[string]string{"A B": "a", "-A B": "a", "a B": "b", "B": "b"} {
		stored := daemon.Context{Host: "ssh://a", NodeID: "a", Cluster: daemon.Cluster{ID: "one"}}
		b := remote.Machine{Host: "b"}
		record := contextRecord{clusterID: "one", managers: []remote.Machine{b}, logins: map[string]remote.Machine{"b": b}, nodes: nodesOf(nodes)}
		record.copyTo(&stored)
		if stored.NodeID != want || stored.Machines()[0].Host != want || stored.Cluster.ID != "one" {
			t.Errorf("%q: the context is %+v, want its home at %s", nodes, stored, want)
		}
	}
}

func TestRebootOrder(t *testing.T) {
	p := plannerOf("A B c d")
	p.nodes[3].Spec.Labels[labelRebooting] = "active"
	p.nodes[3].Spec.Availability = swarm.NodeAvailabilityDrain
	order, err := p.rebootOrder(nil)
	got := ""
	for _, n := range order {
		got += n.ID
	}
	if err != nil || got != "dbca" {
		t.Errorf("order %q, %v", got, err)
	}
	if _, err := p.rebootOrder([]string{"a", "typo"}); err == nil {
		t.Error("an unknown name is taken")
	}
}
