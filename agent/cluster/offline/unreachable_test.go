package offline

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"skein/agent"
	"skein/agent/task/tasktest"
	"skein/manager/api"
)

// TestGuard: a node that gossip calls dead gets no new connections if nobody leads and its tunnel carries nothing.
func TestGuard(t *testing.T) {
	led, silent := true, []uint32{2, 3}
	kernel := tasktest.NewNetwork()
	cfg := Config{Network: kernel, Logger: slog.New(slog.DiscardHandler), File: filepath.Join(t.TempDir(), "dead"), Led: func() bool { return led },
		Silent: func(_ context.Context, nodes []uint32) (out []uint32, err error) {
			for _, n := range nodes {
				if slices.Contains(silent, n) {
					out = append(out, n)
				}
			}
			return out, nil
		}}
	cfg.EndedFile = filepath.Join(t.TempDir(), "ended")
	g := New(cfg)
	table := agent.Table{}
	for i, id := range []string{"a", "b", "c"} {
		index := uint32(i + 1)
		table.Nodes = table.Nodes.With(index, &api.NodeEndpoint{NodeId: id, Index: index})
		table.Endpoints = table.Endpoints.With("task on "+id, &api.TaskEndpoint{NodeIndex: index, State: "ready"})
	}
	tables := agent.Tables{NodeIndex: 1, Mesh: table, Networks: map[string]agent.Table{"web": table}}
	ctx := t.Context()
	g.SetTables(ctx, tables)
	expect := func(when string, want ...string) {
		t.Helper()
		if err := g.look(ctx); err != nil {
			t.Fatal(err)
		}
		last, _ := kernel.Last()
		for name, tab := range map[string]agent.Table{"mesh": last.Mesh, "web": last.Networks["web"]} {
			for i, id := range []string{"a", "b", "c"} {
				if got := tab.Endpoints.Get("task on " + id).State; got != want[i] {
					t.Errorf("%s: %s, endpoint on %s: %s, want %s", when, name, id, got, want[i])
				}
			}
		}
	}
	g.Suspect("b")
	expect("somebody leads", "ready", "ready", "ready")
	led = false
	expect("nobody leads", "ready", "lost", "ready")
	silent = []uint32{2}
	g.Suspect("c")
	expect("c is alive", "ready", "lost", "ready")
	g.SetTables(ctx, tables) // after an error, say
	expect("the old tables once more", "ready", "lost", "ready")
	silent = nil
	for range trustAfter - 1 {
		expect("b answers, and may have rebooted", "ready", "lost", "ready")
	}
	expect("b answers again", "ready", "ready", "ready")
	silent = []uint32{2}
	g.Suspect("b")
	expect("b is dead again", "ready", "lost", "ready")
	g = New(cfg)
	g.SetTables(ctx, tables)
	expect("the next daemon", "ready", "lost", "ready")
	led = true
	g.SetTables(ctx, tables)
	expect("a leader who has not noticed yet", "ready", "lost", "ready")
	if table.Endpoints.Get("task on b").State != "ready" {
		t.Error("the recorded table was changed")
	}
	table.Endpoints = table.Endpoints.With("task on b", &api.TaskEndpoint{NodeIndex: 2, State: lost})
	g.SetTables(ctx, agent.Tables{NodeIndex: 1, Mesh: table, Networks: map[string]agent.Table{"web": table}})
	g.SetTables(ctx, tables)
	expect("the leader called it lost, and then ready", "ready", "ready", "ready")
}
