package offline

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/agent"
	"skein/agent/task/tasktest"
	"skein/manager/api"
)

// tableOf has a ready task on each of the nodes, which are named "a", "b" and so on. A task has the name of its node.
func tableOf(nodes, cutOff string) agent.Table {
	table := agent.Table{}
	for _, letter := range nodes {
		name, index := string(letter), uint32(letter-'a'+1)
		table.Nodes = table.Nodes.With(index, &api.NodeEndpoint{NodeId: name, Index: index, RpcAddr: name})
		table.Endpoints = table.Endpoints.With(name, &api.TaskEndpoint{ServiceId: "web", NodeIndex: index, State: ready, CutOff: strings.Contains(cutOff, name)})
	}
	return table
}

func inRotation(table agent.Table) string {
	var tasks []string
	for id, e := range table.Endpoints.All() {
		if e.State == ready {
			tasks = append(tasks, id)
		}
	}
	slices.Sort(tasks)
	return strings.Join(tasks, "")
}

func TestAvoidCutOff(t *testing.T) {
	for _, c := range []struct{ name, tasks, cutOff, want string }{
		{"all is sound", "abc", "", "abc"},
		{"another node is cut off", "abc", "c", "ab"},
		{"no task on this node", "bc", "c", "b"},
		{"the last tasks stay", "bc", "bc", "bc"},
		{"this node is cut off", "abc", "a", "a"},
		{"this node and another", "abc", "ab", "a"},
	} {
		table := tableOf(c.tasks, c.cutOff)
		if got := inRotation(avoidCutOff(table, 1)); got != c.want || inRotation(table) != c.tasks {
			t.Errorf("%s: node a uses %q, want %q; recorded: %q", c.name, got, c.want, inRotation(table))
		}
	}
}

// leaderless returns the Guard of a node in a cluster whose manager "a" is off.
func leaderless(t *testing.T, index uint32, dir string) *Guard {
	g := New(Config{
		Network: tasktest.NewNetwork(), Logger: slog.New(slog.DiscardHandler), File: filepath.Join(dir, "dead"), EndedFile: filepath.Join(dir, "ended"),
		Led:    func() bool { return false },
		Silent: func(context.Context, []uint32) ([]uint32, error) { return []uint32{1}, nil },
	})
	g.SetTables(t.Context(), agent.Tables{NodeIndex: index, Mesh: tableOf("abc", "")})
	return g
}

func TestRebootedNodeLeavesRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expect := func(when string, g *Guard, want string) {
			t.Helper()
			applied, _ := g.cfg.Network.(*tasktest.Network).Last()
			if got := inRotation(applied.Mesh); got != want {
				t.Errorf("%s: tasks %q get connections, want %q", when, got, want)
			}
		}
		ctx, dir := t.Context(), t.TempDir()
		peer, rebooted := leaderless(t, 2, dir), leaderless(t, 3, t.TempDir())
		calls := 0
		announcer := Announcer{Guard: rebooted, NodeID: "c"}
		announcer.Reports = func() []*api.TaskReport { return []*api.TaskReport{{TaskId: "c", State: uint32(api.TaskFailed)}} }
		announcer.Tell = func(ctx context.Context, to *api.NodeEndpoint, tasks []string) error {
			if to.NodeId == "a" {
				return errors.New("no route to host")
			}
			calls++
			if calls == 1 {
				return errors.New("connection refused")
			}
			peer.TasksEnded(ctx, "c", tasks)
			return nil
		}
		for range 5 {
			announcer.announce(ctx)
			time.Sleep(announceEvery)
		}
		if err := rebooted.look(ctx); err != nil || calls != 2 {
			t.Fatalf("%d calls to the peer, want 2; %v", calls, err)
		}
		expect("on the rebooted node", rebooted, "b")
		expect("on its peer", peer, "ab")
		peer.TasksEnded(ctx, "c", []string{"a", "b", "unknown"})
		expect("a node names the tasks of others", peer, "ab")
		peer = leaderless(t, 2, dir)
		expect("the peer's next daemon", peer, "ab")
		peer.SetTables(ctx, agent.Tables{NodeIndex: 2, Mesh: tableOf("ab", "")})
		if len(peer.ended) != 0 {
			t.Errorf("still remembered after a leader has removed it: %v", peer.ended)
		}
	})
}

func TestWhoCallsToFindDeadNodes(t *testing.T) {
	for _, test := range []struct {
		name      string
		wasLed    bool
		watched   []string
		wantCalls bool
	}{
		{name: "started without a leader", wantCalls: true},
		{name: "lost the leader before gossip began", wasLed: true, wantCalls: true},
		{name: "gossip has heard of a worker, but not of the manager", wasLed: true, watched: []string{"c"}, wantCalls: true},
		{name: "gossip would tell", wasLed: true, watched: []string{"a", "c"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			guard := leaderless(t, 2, t.TempDir())
			announcer := Announcer{
				Guard:         guard,
				NodeID:        "b",
				Reports:       func() []*api.TaskReport { return nil },
				Tell:          func(context.Context, *api.NodeEndpoint, []string) error { return errors.New("no route to host") },
				GossipWatches: func(nodeID string) bool { return slices.Contains(test.watched, nodeID) },
				wasLed:        test.wasLed,
			}

			announcer.announce(t.Context())

			if _, isSuspect := guard.suspects["a"]; isSuspect != test.wantCalls {
				t.Errorf("the dead manager is suspected: %v, want %v", isSuspect, test.wantCalls)
			}
		})
	}
}
