package volumeservice

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// RestoreVolume makes a volume of an archive, or fills an empty one that no container runs with. A failure changes nothing. With o.Replace a
// volume that is in the way gets another name, which is returned; its tasks run on with it until the cluster adopts the new one.
func (vs *Service) RestoreVolume(ctx context.Context, name string, o endpoint.RestoreOptions, r io.Reader) (aside string, err error) {
	defer vs.Sync.Changed()
	if err := vs.cfg.Store.Reload(name); err != nil {
		return "", err
	}
	unpack := func(dir string) error {
		err := vs.Extract(ctx, dir, r)
		if reason.Is(err, reason.DiskFull) {
			return fmt.Errorf("%w, or name another node with --node", err)
		}
		return err
	}
	old, err := vs.cfg.Store.Get(name)
	if err != nil {
		return "", vs.restoreNew(name, o.Stack, unpack)
	}
	if err := ownData(old); err != nil {
		return "", err
	}
	if o.Replace {
		return vs.restoreInPlaceOf(old, unpack)
	}
	return "", vs.restoreInto(name, unpack)
}

func (vs *Service) restoreNew(name, stack string, unpack func(dir string) error) (err error) {
	want := volumes.Volume{Name: name, Restored: true}
	if stack != "" {
		want.Labels = map[string]string{api.StackLabel: stack}
	}
	defer vs.filling.lock([]record.Volume{{Name: name}})() // a container that is made with the name meanwhile must not start before the data is there
	staged, err := vs.cfg.Store.Stage(want, unpack)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, staged.Discard()) }()
	vs.use.Lock()
	defer vs.use.Unlock()
	if made, err := vs.cfg.Store.Get(name); err == nil && ownData(made) == nil {
		return vs.cfg.Store.Restore(name, staged.MoveData)
	}
	return vs.publish(name, staged)
}

func (vs *Service) restoreInPlaceOf(old volumes.Volume, unpack func(dir string) error) (aside string, err error) {
	if err := vs.checkOnlyTasksRun(old.Name); err != nil {
		return "", err
	}
	staged, err := vs.cfg.Store.Stage(volumes.Volume{Name: old.Name, Labels: old.Labels, Options: old.Options}, unpack)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, staged.Discard()) }()
	defer vs.filling.lock([]record.Volume{{Name: old.Name}})()
	vs.use.Lock()
	defer vs.use.Unlock()
	if aside, err = vs.putAside(old); err != nil {
		return "", err
	}
	return aside, vs.publish(old.Name, staged)
}

func (vs *Service) publish(name string, staged *volumes.Staged) error {
	if err := staged.Publish(); err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	return nil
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

// checkOnlyTasksRun refuses a volume that a standalone container runs with: nothing would stop that.
func (vs *Service) checkOnlyTasksRun(name string) error {
	for _, c := range vs.cfg.Containers.All() {
		if r := c.Record(); c.Mounts(name) && r.Task == "" {
			return errkind.Conflict("restore volume %s: container %s runs with it: stop it first", name, r.Name)
		}
	}
	return nil
}

func (vs *Service) putAside(v volumes.Volume) (string, error) {
	if err := vs.checkOnlyTasksRun(v.Name); err != nil {
		return "", err
	}
	aside := vs.cfg.Store.AsideName(v.Name, time.Now())
	if err := vs.cfg.Store.Rename(v.Name, volumes.Volume{Name: aside}); err != nil { // without labels: it is no part of a stack
		return "", err
	}
	vs.cfg.Events.EmitVolume(aside, volumes.Local, events.ActionCreate)
	return aside, nil
}

// Restoring is a volume to be made, and what puts its files into the directory "_data" below an empty one.
type Restoring struct {
	Volume volumes.Volume
	Unpack func(dir string) error
}

// RestoreTogether makes volumes that belong together: none appears before all are whole. With replace those that are in the way get other
// names, which are returned.
func (vs *Service) RestoreTogether(list []Restoring, replace bool) (aside []string, err error) {
	defer vs.Sync.Changed()
	var staged []*volumes.Staged
	var locked []record.Volume
	for _, r := range list {
		want, err := vs.successor(r.Volume, replace)
		if err != nil {
			return nil, err
		}
		s, err := vs.cfg.Store.Stage(want, r.Unpack)
		if err != nil {
			return nil, err
		}
		defer s.Discard() // else it goes at the next start
		staged = append(staged, s)
		locked = append(locked, record.Volume{Name: want.Name})
	}
	defer vs.filling.lock(locked)()
	vs.use.Lock()
	defer vs.use.Unlock()
	// Unpacking takes long, so a volume or a container may have got in the way. All are checked again before the first is touched.
	for _, r := range list {
		if _, err := vs.successor(r.Volume, replace); err != nil {
			return nil, err
		}
	}
	for i, r := range list {
		if old, err := vs.cfg.Store.Get(r.Volume.Name); err == nil {
			name, err := vs.putAside(old)
			if err != nil {
				return aside, err
			}
			aside = append(aside, name)
		}
		if err := vs.publish(r.Volume.Name, staged[i]); err != nil {
			return aside, err
		}
	}
	return aside, nil
}

// successor returns want with the labels and options of the volume whose place it takes, if it may.
func (vs *Service) successor(want volumes.Volume, replace bool) (volumes.Volume, error) {
	if err := vs.cfg.Store.Reload(want.Name); err != nil {
		return want, err
	}
	old, err := vs.cfg.Store.Get(want.Name)
	switch {
	case err != nil:
		return want, nil
	case !replace:
		return want, errkind.Conflict("there is a volume %s on this node already: choose another name", want.Name)
	}
	want.Labels, want.Options = old.Labels, old.Options
	return want, errors.Join(ownData(old), vs.checkOnlyTasksRun(old.Name))
}
