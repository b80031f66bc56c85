package member

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent"
	"skein/manager/api"
)

// heldNetwork shows the tables that it gets, and does not finish applying them until it is told to stop.
type heldNetwork struct {
	got     chan agent.Tables
	stopped chan struct{}
}

func (n heldNetwork) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	n.got <- t
	<-ctx.Done()
	close(n.stopped)
	return nil
}

// awaitTables returns when the agent has applied tables, which it writes to its journal first.
func (m *machine) awaitTables() {
	m.t.Helper()
	select {
	case <-m.applied:
	case <-time.After(patience):
		m.t.Fatalf("%s has no tables", m.name)
	}
}

func TestNetworksOfANodeWithoutAgent(t *testing.T) {
	t.Parallel()
	unlock := func(m *machine, key string) { m.ok(m.SwarmUnlock(m.t.Context(), key)) }
	leave := func(m *machine, _ string) { m.ok(m.SwarmLeave(m.t.Context(), true)) }

	for _, test := range []struct {
		name     string
		autolock bool
		damaged  string // a file below the cluster's directory
		end      func(m *machine, key string)
	}{
		{name: "locked until the unlock", autolock: true, end: unlock},
		{name: "locked until it leaves", autolock: true, end: leave},
		{name: "locked until the daemon ends", autolock: true, end: func(m *machine, _ string) { m.Close() }},
		{name: "kept out by a damaged file", damaged: "keys.json", end: leave},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			m := founded(t, swarm.InitRequest{AutoLockManagers: test.autolock})
			nodeID := m.info().NodeID
			key := must(m.control().GetUnlockKey(t.Context(), &api.Empty{})).Text
			if test.autolock {
				m.awaitLockedKeys()
			}
			m.awaitTables()

			m.Close()
			if test.damaged != "" {
				for _, file := range must(filepath.Glob(filepath.Join(m.dir, test.damaged+"*"))) {
					m.ok(os.WriteFile(file, []byte("damaged"), 0o600))
				}
			}
			network := heldNetwork{got: make(chan agent.Tables, 1), stopped: make(chan struct{})}
			m.surviving = network
			m.boot()

			select {
			case tables := <-network.got:
				if got := tables.Mesh.Nodes.Get(tables.NodeIndex).GetNodeId(); got != nodeID {
					t.Errorf("the tables are those of node %q, want %s", got, nodeID)
				}
			case <-time.After(patience):
				t.Fatalf("the networks got no tables: %+v", m.info())
			}

			m.atSteps(func(step string) error {
				select {
				case <-network.stopped:
				default:
					t.Errorf("the last tables are still being applied at the step %q", step)
				}
				return nil
			})
			test.end(m, key)
			select {
			case <-network.stopped:
			default:
				t.Error("the last tables are still being applied")
			}
		})
	}
}
