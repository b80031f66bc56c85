package engine

import (
	"cmp"
	"context"
	"errors"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/accounts"
	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/agent/engine/tasks"
	"skein/overlay"
	"skein/runtime/image"
)

// Tasks lists the ids of the cluster's tasks that have a container.
func (e *Engine) Tasks() []string { return e.containers.Tasks() }

// TaskContainer returns the container of a task, nil when it has none.
func (e *Engine) TaskContainer(id string) tasks.Container {
	if c := e.containers.ByTask(id); c != nil {
		return taskContainer{c}
	}
	return nil
}

// taskContainer is an entry as package tasks sees it.
type taskContainer struct{ c *containers.Entry }

func (t taskContainer) Watch() (r record.Container, removed bool, changed <-chan struct{}) {
	r, _, removed, changed = t.c.Watch()
	return r, removed, changed
}

func (t taskContainer) Health() *container.Health { return t.c.Health() }

// CreateTask makes the container of a task.
func (e *Engine) CreateTask(name string, req container.CreateRequest, img image.Image, given tasks.Given) error {
	_, _, err := e.create(name, req, img, &given)
	return err
}

// TaskUser returns the host's numbers for the user and the group that a task's container will run as.
func (e *Engine) TaskUser(ctx context.Context, req container.CreateRequest, img image.Image) (uid, gid int, _ error) {
	if name := cmp.Or(req.Config.User, img.Config.Config.User); name != "" {
		// The container does not exist yet. If a crash leaves this snapshot behind, the next daemon removes it as an orphan.
		key := record.NewID()
		rootfs, err := e.cfg.Images.Prepare(ctx, key, img)
		if err != nil {
			return 0, 0, err
		}

		user, _, err := accounts.Resolve(rootfs, name, nil)
		err = errors.Join(err, e.cfg.Images.RemoveSnapshot(context.WithoutCancel(ctx), key))
		if err != nil {
			return 0, 0, err
		}
		uid, gid = int(user.UID), int(user.GID)
	}

	if e.node().Remapped(req.HostConfig) {
		return files.IDMaps(*e.cfg.UserNS).ToHost(uid, gid)
	}
	return uid, gid, nil
}

// VolumePath returns the folder of a local volume.
func (a API) VolumePath(name string) string { return a.volumes.Path(name) }

// HostPortsFree returns an error that names who has one of the ports in mode host.
func (e *Engine) HostPortsFree(ports []overlay.HostPort) error { return e.nets.CheckHostMode(ports) }
