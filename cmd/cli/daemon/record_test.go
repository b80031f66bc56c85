package daemon

import (
	"errors"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestCheck(t *testing.T) {
	original := Cluster{"ours", NeverRecovered}
	recovered := Cluster{"ours", "2026-01-02T03:04:05Z"}
	for name, c := range map[string]struct {
		pinned Cluster
		id     Identity
		want   error
	}{
		"the same":                    {original, Identity{NodeID: "b", Cluster: original}, nil},
		"in no cluster":               {original, Identity{}, ErrNoCluster},
		"another":                     {original, Identity{NodeID: "x", Cluster: Cluster{ID: "theirs"}}, ErrOtherCluster},
		"a copy on the same node":     {original, Identity{NodeID: "a", Cluster: recovered}, ErrOtherCopy},
		"the original returns":        {recovered, Identity{NodeID: "b", Cluster: original}, ErrOtherCopy},
		"a worker":                    {recovered, Identity{NodeID: "b", Cluster: Cluster{ID: "ours"}}, nil},
		"untold, a known node":        {original, Identity{NodeID: "a"}, nil},
		"untold, a known manager":     {original, Identity{NodeID: "b", Peers: []string{"a"}}, nil},
		"untold, nobody known":        {original, Identity{NodeID: "x", Peers: []string{"", "y"}}, ErrOtherCluster},
		"pinned by its node, another": {Cluster{}, Identity{NodeID: "x", Cluster: original}, ErrOtherCluster},
	} {
		if got := (Context{NodeID: "a", Cluster: c.pinned}).Check(c.id); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestHostsOfManagers(t *testing.T) {
	first := []swarm.Node{labelled("a", "root@a"), labelled("b", "ubuntu@b:22")}
	later := []swarm.Node{labelled("a", "root@a"), labelled("b", "bob@b:22"), labelled("c", "bob@c"), labelled("d", "-oProxyCommand=x")}
	later[3].ManagerStatus = &swarm.ManagerStatus{Addr: "[2001:db8::4]:2377"}
	for _, want := range [][]string{
		{"ssh://root@a/s", "ssh://ubuntu@b:22/s", "ssh://root@c/s", "ssh://root@[2001:db8::4]/s"}, // who has added the machines
		{"ssh://ann@a:2", "ssh://ann@b:22", "ssh://ann@c", "ssh://ann@[2001:db8::4]:2"},
		{"tcp://a:2376", "tcp://[2001:db8::4]:2376"},
		{"unix:///a.sock"},
	} {
		record := Context{Host: want[0], NodeID: "id-a"}
		record.SetNodes(first)
		record.SetNodes(later)
		if got := record.hosts(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestLoginsAfterAChangeOfHost(t *testing.T) {
	for _, c := range []struct {
		host, cluster string
		kept          bool
	}{
		{"ssh://root@c", "ours", true},
		{"ssh://ubuntu@b", "ours", true},
		{"ssh://bob@c", "ours", false},
		{"ssh://root@c", "theirs", false},
	} {
		record := Context{Host: "ssh://root@a", Cluster: Cluster{ID: "ours"}, Logins: map[string]string{"a": "root@a", "b": "ubuntu@b"}}
		record.repoint(c.host)
		record.learn(c.host, Identity{NodeID: "new", Cluster: Cluster{ID: c.cluster}})
		if kept := record.Logins["a"] != ""; kept != c.kept || record.Cluster.ID != c.cluster || record.NodeID != "new" {
			t.Errorf("%+v: got %+v", c, record)
		}
	}
}

func TestFollowsHome(t *testing.T) {
	others := []Manager{{Host: "ssh://b"}}
	founded := Identity{Manager: true, Cluster: Cluster{ID: "theirs"}}
	for name, c := range map[string]struct {
		ofMachineAdd bool
		managers     []Manager
		now          Identity
		want         bool
	}{
		"made by hand, left":       {false, others, Identity{}, true},
		"the only manager, anew":   {true, nil, founded, true},
		"one of several, left":     {true, others, Identity{}, false},
		"one of several, anew":     {true, others, founded, false},
		"one of several, a worker": {true, others, Identity{Cluster: Cluster{ID: "ours"}}, false},
		"one of several, forced":   {true, others, Identity{Manager: true, Cluster: Cluster{"ours", "today"}}, true},
	} {
		record := Context{Host: "ssh://a", Cluster: Cluster{ID: "ours"}, Managers: c.managers, EndpointFollows: c.ofMachineAdd}
		if got := record.followsHome(c.now); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
