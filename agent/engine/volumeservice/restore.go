package volumeservice

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/dockerapi"
	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// RestoreVolume makes a volume of an archive, or fills an empty one that no container runs with. A failure changes nothing. With o.Replace a
// volume that is in the way gets another name, which is returned; its tasks run on with it until the cluster adopts the new one.
func (vs *Service) RestoreVolume(ctx context.Context, name string, o dockerapi.RestoreOptions, r io.Reader) (aside string, err error) {
	defer vs.Sync.Changed()
	if err := vs.cfg.Store.Reload(name); err != nil {
		return "", err
	}
	unpack := func(dir string) error { return extract(ctx, dir, r) }
	want := volumes.Volume{Name: name}
	if o.Stack != "" {
		want.Labels = map[string]string{api.StackLabel: o.Stack}
	}
	old, missing := vs.cfg.Store.Get(name)
	if missing == nil {
		if err := ownData(old); err != nil {
			return "", err
		}
		if !o.Replace {
			return "", vs.restoreInto(name, unpack)
		}
		if err := vs.onlyTasksRun(name); err != nil {
			return "", err
		}
		want.Labels, want.Options = old.Labels, old.Options
	}
	if missing != nil { // a container that is made with the name meanwhile must not start before the data is there
		defer vs.filling.lock([]record.Volume{{Name: name}})()
	}
	staged, err := vs.cfg.Store.Stage(want, unpack)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, staged.Discard()) }()
	if missing == nil {
		defer vs.filling.lock([]record.Volume{{Name: name}})()
	}
	vs.use.Lock()
	defer vs.use.Unlock()
	if missing == nil {
		if aside, err = vs.putAside(old); err != nil {
			return "", err
		}
	} else if made, err := vs.cfg.Store.Get(name); err == nil && ownData(made) == nil {
		return "", vs.cfg.Store.Restore(name, staged.MoveData)
	}
	if err := staged.Publish(); err != nil {
		return aside, err
	}
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	return aside, nil
}

func (vs *Service) restoreInto(name string, unpack func(dir string) error) error {
	defer vs.filling.lock([]record.Volume{{Name: name}})()
	empty, err := vs.cfg.Store.Empty(name)
	if err != nil {
		return err
	}
	if !empty || slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool { return c.Mounts(name) }) {
		return errkind.Conflict("restore volume %s: it is not empty, or a container runs with it: restore into a new volume, or add --replace to put this one aside", name)
	}
	return vs.cfg.Store.Restore(name, unpack)
}

// onlyTasksRun refuses a volume that a standalone container runs with: nothing would stop that.
func (vs *Service) onlyTasksRun(name string) error {
	for _, c := range vs.cfg.Containers.All() {
		if r := c.Record(); c.Mounts(name) && r.Task == "" {
			return errkind.Conflict("restore volume %s: container %s runs with it: stop it first", name, r.Name)
		}
	}
	return nil
}

func (vs *Service) putAside(v volumes.Volume) (string, error) {
	if err := vs.onlyTasksRun(v.Name); err != nil {
		return "", err
	}
	aside := volumes.AsideName(v.Name, time.Now())
	if err := vs.cfg.Store.Rename(v.Name, volumes.Volume{Name: aside}); err != nil { // without labels: it is no part of a stack
		return "", err
	}
	vs.cfg.Events.EmitVolume(aside, volumes.Local, events.ActionCreate)
	return aside, nil
}
