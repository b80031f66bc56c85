package volumeservice

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/volumes"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// RestoreVolume makes a volume of an archive, or fills an empty one that no container runs with. A failure changes nothing. With o.Replace a
// volume that is in the way is replaced, and the name under which it is kept is returned.
func (vs *Service) RestoreVolume(ctx context.Context, name string, o endpoint.RestoreOptions, r io.Reader) (aside string, err error) {
	unpack := func(dir string) error {
		err := vs.Extract(ctx, dir, r)
		if reason.Is(err, reason.DiskFull) {
			return fmt.Errorf("%w, or name another node with --node", err)
		}
		return err
	}
	restoring := Restoring{Volume: volumes.Volume{Name: name, Labels: LabelsOfRestored(name, o.Stack), Restored: true}, Unpack: unpack}
	if !o.Replace {
		return "", vs.Restore(ctx, restoring)
	}
	kept, err := vs.Replace(ctx, restoring)
	if len(kept) > 0 {
		aside = kept[0]
	}
	return aside, err
}

// Restoring is a volume to be made, and what puts its files into the directory "_data" below an empty one.
type Restoring struct {
	Volume volumes.Volume
	Unpack func(dir string) error
}

// Restore makes volumes, of which none appears before all are whole. It replaces no data: only Switch does that.
func (vs *Service) Restore(ctx context.Context, list ...Restoring) error {
	if err := vs.restore(list); err != nil {
		return err
	}

	var tracked []string
	for _, r := range list {
		if r.Volume.Tracked() {
			tracked = append(tracked, r.Volume.Name)
		}
	}
	if len(tracked) > 0 {
		vs.Sync.ReportNow(ctx, tracked...)
	}
	return nil
}

// restore is Restore without the wait for the managers.
func (vs *Service) restore(list []Restoring) error {
	defer vs.Sync.Changed()
	var names []string
	for _, r := range list {
		names = append(names, r.Volume.Name)
	}
	defer vs.filling.lock(named(names...))() // A container that is made with a name meanwhile must not start before the data is there.
	var staged []staged
	for _, r := range list {
		if err := vs.checkVacant(r.Volume.Name); err != nil {
			return err
		}
		want := r.Volume
		want.Options = vs.optionsFor(want.Name)
		s, err := vs.storageOf(want.Name).stage(want, r.Unpack)
		if err != nil {
			return err
		}
		defer s.Discard() // else it goes at the next start
		staged = append(staged, s)
	}
	vs.use.Lock()
	defer vs.use.Unlock()
	for i, name := range names {
		if err := vs.checkVacant(name); err != nil { // Unpacking takes long.
			return err
		}
		if err := staged[i].PublishOverEmpty(); err != nil {
			return err
		}
		vs.cfg.Events.EmitVolume(name, volumes.Local, events.ActionCreate)
	}
	return nil
}

// checkVacant refuses a name unless it is free, or that of an empty volume which no container runs with.
func (vs *Service) checkVacant(name string) error {
	store := vs.storageOf(name)
	if err := store.Reload(name); err != nil {
		return err
	}
	v, err := store.Get(name)
	if err != nil {
		return nil
	}
	if err := ownData(v); err != nil {
		return err
	}
	empty, err := store.Empty(name)
	if err != nil {
		return err
	}
	if !empty && isFolder(name) && v.ID == "" {
		return foreignFilesError(name)
	}
	if !empty || len(vs.mountedBy(name)) > 0 {
		return errkind.Conflict("restore volume %s: it is not empty, or a container runs with it: restore into a new volume, or add --replace to put this one aside", name)
	}
	return nil
}

// optionsFor returns the options of the volume whose place a restored one is to take. A size limit can only be set before files are written.
func (vs *Service) optionsFor(name string) map[string]string {
	if of, _, isSpare := volume.ParseKeptName(name); isSpare {
		name = of
	}
	v, err := vs.cfg.Store.Get(name)
	if err != nil || v.Mounted() {
		return nil
	}
	return v.Options
}

// Replace restores volumes as spares, and has those switched in. It returns the names under which the former data is kept.
func (vs *Service) Replace(ctx context.Context, list ...Restoring) (aside []string, _ error) {
	spares := slices.Clone(list)
	now := time.Now()
	for i, r := range list {
		if err := vs.checkSwitchable(r.Volume.Name); err != nil {
			return nil, err
		}
		// Only the managers know whether a folder is this volume, and they name its spare themselves. So here it must be vacant.
		if !isFolder(r.Volume.Name) && vs.cfg.Store.Has(r.Volume.Name) {
			spares[i].Volume = volumes.Volume{Name: volume.FreeName(volume.RestoredName, r.Volume.Name, now, vs.cfg.Store.Has)}
		}
	}
	if err := vs.restore(spares); err != nil {
		return nil, err
	}

	var names []string
	for i, r := range list {
		name, spare := r.Volume.Name, spares[i].Volume.Name
		names = append(names, name)
		if spare == name {
			continue
		}
		kept, err := vs.Sync.Replace(ctx, name, spare)
		if err != nil {
			return aside, fmt.Errorf("the data is restored as %s, but has not replaced volume %s: %w", spare, name, err)
		}
		aside = append(aside, kept)
	}

	vs.Sync.ReportNow(ctx, names...) // The leader has had no part in a volume that was new, or that no service uses.
	return aside, nil
}
