package volumeservice

import (
	"errors"
	"slices"

	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/record"
	"skein/agent/volumes"
)

// Store has the data.
func (vs *Service) Store() *volumes.Store { return vs.cfg.Store }

// Promote implements standby.Engine.
func (vs *Service) Promote(v volumes.Volume) error {
	defer vs.Sync.Changed()
	defer vs.filling.lock(named(v.Name))()
	vs.use.Lock()
	defer vs.use.Unlock()
	if err := vs.cfg.Store.Reload(v.Name); err != nil {
		return err
	}
	if vs.cfg.Store.Has(v.Name) {
		if _, err := vs.putAside(v.Name, ""); err != nil {
			return err
		}
	}
	if err := vs.cfg.Store.PromoteStandby(v); err != nil {
		return err
	}
	vs.cfg.Events.EmitVolume(v.Name, volumes.Local, events.ActionCreate)
	return nil
}

// Announce implements standby.Engine.
func (vs *Service) Announce(name string) {
	vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	vs.Sync.Changed()
}

// LeftBehind implements standby.Engine. It looks at the containers that run and at the one that started last, which a move has just stopped.
func (vs *Service) LeftBehind(names []string) (paths []string) {
	users := vs.Users(names...)
	slices.SortFunc(users, func(a, b record.Container) int { return b.State.StartedAt.Compare(a.State.StartedAt) })
	for i, r := range users {
		if i > 0 && !r.State.Active() {
			continue
		}
		for _, v := range r.Volumes {
			if !v.ReadOnly && !slices.Contains(names, v.Name) && vs.hasLocalData(v.Name) {
				paths = append(paths, v.Target)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

func (vs *Service) hasLocalData(name string) bool {
	v, err := vs.cfg.Store.Get(name)
	if err != nil || ownData(v) != nil {
		return false
	}
	empty, err := vs.cfg.Store.Empty(name)
	return err != nil || !empty
}

// RemoveMoved implements standby.Engine.
func (vs *Service) RemoveMoved(names []string, check func() error) error {
	defer vs.filling.lock(named(names...))()
	err := vs.Movable(names...)
	if err == nil {
		err = check()
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		err = errors.Join(err, vs.removeSent(name))
	}
	return err
}

func named(names ...string) (list []record.Volume) {
	for _, name := range names {
		list = append(list, record.Volume{Name: name})
	}
	return list
}
