package volumeservice

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/agent/volumes/follow"
	"skein/manager/api"
	"skein/manager/api/volume"
)

// This file decides which task's image a volume follows. Package follow changes the files.

// following is the way in which a mount may follow the image of its container.
type following int

const (
	followsNever following = iota
	followsAsAnonymous
	followsAsNamed
)

func serviceOf(r record.Container) string { return r.Config.Labels["com.docker.swarm.service.name"] }

func originOf(r record.Container, v record.Volume) follow.Origin {
	return follow.Origin{Image: r.Image, Service: serviceOf(r), Target: path.Clean(v.Target)}
}

// followingOf leaves Docker's behaviour to standalone containers, and to volumes that are not the own of a stack.
func (vs *Service) followingOf(r record.Container, v record.Volume) following {
	if r.Task == "" || r.Damage != "" || v.NoCopy || v.Subpath != "" {
		return followsNever
	}
	if stored, err := vs.cfg.Store.Get(v.Name); err != nil || !stored.Tracked() {
		return followsNever
	}

	if volume.IsUnnamedName(v.Name) {
		// A command of "run --like" may borrow it.
		if strings.HasPrefix(v.Name, serviceOf(r)+".") && volume.IsUnnamedAt(v.Name, v.Target) {
			return followsAsAnonymous
		}
		return followsNever
	}

	// The mount of an external volume has no labels.
	isDeclared := func(m mount.Mount) bool {
		return m.Source == v.Name && m.VolumeOptions != nil && m.VolumeOptions.Labels[api.StackLabel] != ""
	}
	if slices.ContainsFunc(r.HostConfig.Mounts, isDeclared) {
		return followsAsNamed
	}
	return followsNever
}

// LockStart is held from before PrepareStart until after Release. A task mounts its anonymous volumes by their paths, so the next task of
// its slot must not replace their directories until it has.
func (vs *Service) LockStart(r record.Container) (unlock func()) {
	isShared := func(v record.Volume) bool { return !volume.IsUnnamedName(v.Name) }
	return vs.starting.lock(slices.DeleteFunc(slices.Clone(r.Volumes), isShared))
}

// recordsOf is enough for all but changes to the volume's files.
func (vs *Service) recordsOf(name string) follow.Volume {
	return follow.Volume{Name: name, Store: vs.cfg.Store, Writes: vs.unwritten}
}

// withMounts also knows what containers mount in the volume. starting, which may be nil, has not mounted anything yet.
func (vs *Service) withMounts(name string, starting *containers.Entry) follow.Volume {
	followed := vs.recordsOf(name)
	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		for _, v := range r.Volumes {
			if v.Name != name || r.Damage != "" {
				continue
			}

			var mountPoints []string
			for _, nested := range pathsMadeBelow(r, v.Target) {
				mountPoints = append(mountPoints, path.Join(v.Subpath, nested))
			}
			followed.MountPoints = append(followed.MountPoints, mountPoints...)
			if c == starting || !c.HasMounts() {
				continue
			}

			followed.Pinned = append(followed.Pinned, mountPoints...)
			if v.Subpath != "" && !v.ReadOnly {
				// If that is a file, the container would go on writing to one that has no name.
				followed.Pinned = append(followed.Pinned, path.Clean(v.Subpath))
			}
		}
	}
	return followed
}

// recordFill is called before a container's image fills an empty volume.
func (vs *Service) recordFill(r record.Container, v record.Volume, src *os.File) error {
	if shipsFiles, err := volumes.ShipsFiles(src); err != nil || !shipsFiles {
		return err
	}

	records, origin := vs.recordsOf(v.Name), originOf(r, v)
	switch vs.followingOf(r, v) {
	case followsAsAnonymous:
		return records.SetOrigin(origin)
	case followsAsNamed:
		origin.IsJob = vs.Sync.IsOneOff(r.Task)
		return records.RecordFill(origin, src)
	}
	return records.Forget() // Somebody may have emptied a volume that has followed.
}

// followImage gives a volume the files of a task's image, if it follows that. The volume's vs.filling is held.
func (vs *Service) followImage(c *containers.Entry, v record.Volume, image *imageFolders) error {
	r := c.Record()
	var err error
	switch vs.followingOf(r, v) {
	case followsAsAnonymous:
		err = vs.followAnonymous(c, v, image)
	case followsAsNamed:
		err = vs.followNamed(c, v, image)
	}

	if errors.Is(err, follow.ErrStays) {
		vs.cfg.Logger.Info("volume keeps its files, and does not get those of the new image", "volume", v.Name, "reason", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("volume %s: copy the files of the new image: %w", v.Name, err)
	}
	return nil
}

func (vs *Service) followAnonymous(c *containers.Entry, v record.Volume, image *imageFolders) error {
	// A volume of 0.16.0 has no origin, and so gets the files of the next task's image.
	r, records := c.Record(), vs.recordsOf(v.Name)
	if records.Origin().Image == r.Image {
		return nil
	}
	isCache := volume.IsNodeModules(v.Target)
	if !isCache && !vs.unwritten.Has(vs.cfg.Store.Path(v.Name)) {
		return nil
	}

	// The first files need no other directory, unless the old task has this one. There they would count as a write.
	if empty, err := vs.cfg.Store.Empty(v.Name); err != nil || empty && !vs.isMountedByOthers(c, v.Name) {
		return err
	}
	return image.withFiles(v.Target, func(src *os.File) error { return records.Replace(originOf(r, v), src, isCache) })
}

func (vs *Service) followNamed(c *containers.Entry, v record.Volume, image *imageFolders) error {
	r, records := c.Record(), vs.recordsOf(v.Name)
	current, next := records.Origin(), originOf(r, v)
	if current.Service != next.Service {
		// A migration often comes first, with the app's image and mounts. It runs before the app changes, and in no rollback.
		isSameCopy := current.Image == next.Image && current.Target == next.Target
		if isSameCopy && (current.IsJob || vs.hasCompleted(current.Service)) && !vs.Sync.IsOneOff(r.Task) {
			return records.SetOrigin(next)
		}
		return nil
	}

	// settle has tried that too. Other containers may start on half an update, but the service needs its own files.
	if err := records.FinishUpdate(); err != nil || records.Origin().Image == next.Image {
		return err
	}
	if empty, err := vs.cfg.Store.Empty(v.Name); err != nil || empty {
		return err
	}

	next.IsJob = current.IsJob
	return image.withFiles(v.Target, func(src *os.File) error {
		var starting *containers.Entry
		if !r.State.Active() {
			starting = c
		}
		defer vs.settle(v.Name, starting) // A file that was written at the last moment is back before the task starts.
		return vs.withMounts(v.Name, starting).Update(next, src)
	})
}

// hasCompleted reports whether a task of a service has ended by itself, with success. Nodes are not told which services are jobs.
func (vs *Service) hasCompleted(service string) bool {
	return slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool {
		r := c.Record()
		isCompleted := r.State.Status == container.StateExited && r.State.ExitCode == 0 && r.State.EndedBy == ""
		return isCompleted && r.Damage == "" && serviceOf(r) == service
	})
}
