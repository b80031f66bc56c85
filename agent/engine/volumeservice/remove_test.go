package volumeservice

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
)

func TestWhichContainersHoldAVolume(t *testing.T) {
	const created, running, exited = container.StateCreated, container.StateRunning, container.StateExited
	spare := volumes.Volume{Name: "data", ID: "x"}
	inUse := volumes.Volume{Name: "data", ID: "x", Generation: 1}

	tests := []struct {
		name     string
		volume   volumes.Volume
		task     string
		status   container.ContainerState
		isLocked bool // The node does not know its tasks.
		isHeld   bool
	}{
		{name: "a spare of an exited task", volume: spare, task: "ended", status: exited},
		{name: "a spare of a task that was called off", volume: spare, task: "ended", status: created},
		{name: "a spare of a task that waits to start", volume: spare, task: "live", status: created, isHeld: true},
		{name: "a spare of a task that may wait to start", volume: spare, task: "ended", status: created, isLocked: true, isHeld: true},
		{name: "a spare of an ended task that runs all the same", volume: spare, task: "ended", status: running, isHeld: true},
		{name: "a spare of a plain container", volume: spare, status: exited, isHeld: true},
		{name: "the copy in use of an exited task", volume: inUse, task: "ended", status: exited, isHeld: true},
		{name: "the copy in use of a task that was called off", volume: inUse, task: "ended", status: created, isHeld: true},
		{name: "a volume that the cluster has not stamped", volume: volumes.Volume{Name: "data"}, task: "ended", status: created, isHeld: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &folderNode{T: t, state: t.TempDir()}
				n.restart()
				_, _, err := n.vs.cfg.Store.Create(test.volume)
				n.must(err)
				n.haveOnlyContainer(record.Container{
					ID: record.NewID(), Name: "db", Task: test.task, Config: &container.Config{}, HostConfig: &container.HostConfig{},
					Volumes: []record.Volume{{Name: "data"}}, State: record.State{Status: test.status},
				})
				if !test.isLocked {
					n.join(usageLeader{}, "live")
				}

				err = n.vs.VolumeRemove(t.Context(), "data", false)

				isKept := len(n.vs.cfg.Store.List()) > 0
				if cerrdefs.IsConflict(err) != test.isHeld || isKept != test.isHeld {
					t.Errorf("got %v, and the volume is kept: %v; want a refusal: %v", err, isKept, test.isHeld)
				}
			})
		})
	}
}

func TestCheckNoServiceUses(t *testing.T) {
	tests := []struct {
		name      string
		leader    *usageLeader // nil: the node is in no cluster
		isRefused bool
	}{
		{name: "a service without a task uses it", leader: &usageLeader{inUse: []string{"data"}}, isRefused: true},
		{name: "services use others", leader: &usageLeader{inUse: []string{"other"}}},
		{name: "the leader fails", leader: &usageLeader{err: errors.New("broken")}, isRefused: true},
		{name: "the node is in no cluster"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &folderNode{T: t, state: t.TempDir()}
				n.restart()
				_, _, err := n.vs.cfg.Store.Create(volumes.Volume{Name: "data", ID: "x", Generation: 1})
				n.must(err)
				if test.leader != nil {
					n.join(*test.leader)
				}

				err = n.vs.CheckNoServiceUses(t.Context(), "data")

				if (err != nil) != test.isRefused {
					t.Errorf("got %v, want a refusal: %v", err, test.isRefused)
				}
			})
		})
	}
}

func (n *folderNode) haveOnlyContainer(r record.Container) {
	n.must(os.Mkdir(filepath.Join(n.state, "containers"), 0o700))
	table, err := containers.Load(n.state, n.vs.cfg.Logger)
	n.must(err)

	_, err = table.Add(r)
	n.must(err)
	n.vs.cfg.Containers = table
}
