package offline

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"skein/agent"
	"skein/agent/task/tasktest"
	"skein/manager/api"
)

func TestTheLastEndpointLingersWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := tasktest.NewNetwork()
		g := New(Config{
			Network: kernel, Logger: slog.New(slog.DiscardHandler),
			File: filepath.Join(t.TempDir(), "dead"), EndedFile: filepath.Join(t.TempDir(), "ended"),
			Led:    func() bool { return false },
			Silent: func(_ context.Context, nodes []uint32) ([]uint32, error) { return nodes, nil },
		})

		var table agent.Table
		table.Nodes = table.Nodes.With(2, &api.NodeEndpoint{NodeId: "paused", Index: 2})
		table.Endpoints = table.Endpoints.With("web here", &api.TaskEndpoint{ServiceId: "web", NodeIndex: 1, State: ready})
		for service, millis := range map[string]uint32{"web": 10_000, "db": 10_000, "member": 0} {
			table.Services = table.Services.With(service, &api.ServiceEndpoint{LingerMillis: millis})
			table.Endpoints = table.Endpoints.With(service, &api.TaskEndpoint{ServiceId: service, NodeIndex: 2, State: ready})
		}

		g.SetTables(t.Context(), agent.Tables{NodeIndex: 1, Mesh: table})
		g.Suspect("paused")

		for i, db := range []string{ready, ready, lost} {
			if err := g.look(t.Context()); err != nil {
				t.Fatal(err)
			}

			applied, _ := kernel.Last()
			for task, want := range map[string]string{"db": db, "web": lost, "member": lost} {
				if got := applied.Mesh.Endpoints.Get(task).State; got != want {
					t.Errorf("after %d s, %s is %s, want %s", 5*i, task, got, want)
				}
			}
			time.Sleep(5 * time.Second)
		}
	})
}
