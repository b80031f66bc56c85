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

func TestRemoveAsksTheManagers(t *testing.T) {
	stamped := volumes.Volume{Name: "data", ID: "x", Generation: 1}
	ofService := &usageLeader{inUse: []string{"data"}}
	silent := &usageLeader{err: errors.New("broken")}

	tests := []struct {
		name          string
		volume        volumes.Volume
		leader        *usageLeader // nil: the node is in no cluster
		force, isKept bool
	}{
		{name: "of a service without a task", volume: stamped, leader: ofService, isKept: true},
		{name: "of such a service, with force", volume: stamped, leader: ofService, force: true},
		{name: "of no service", volume: stamped, leader: &usageLeader{}},
		{name: "the leader fails", volume: stamped, leader: silent, isKept: true},
		{name: "a full disk is freed without a leader", volume: stamped, leader: silent, force: true},
		{name: "an anonymous one, without a leader", volume: volumes.Volume{Name: "data", Anonymous: true}, leader: silent},
		{name: "after the node has left its cluster", volume: stamped},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &folderNode{T: t, state: t.TempDir()}
				n.restart()
				_, _, err := n.vs.cfg.Store.Create(test.volume)
				n.must(err)
				if test.leader != nil {
					n.join(*test.leader)
				}

				err = n.vs.VolumeRemove(t.Context(), "data", test.force)

				isKept := len(n.vs.cfg.Store.List()) > 0
				if isKept != test.isKept || (err != nil) != test.isKept {
					t.Errorf("got %v, and the volume is kept: %v; want it kept: %v", err, isKept, test.isKept)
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
