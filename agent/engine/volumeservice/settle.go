package volumeservice

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/agent/volumes/follow"
	"skein/manager/api/volume"
)

// This file looks after a volume that follows its image when the tasks that have it change.

// settleAfter is called when a container has started or ended.
func (vs *Service) settleAfter(name string) {
	if vs.recordsOf(name).HasLeftovers() {
		unlock := vs.filling.lock(named(name))
		vs.settle(name, nil)
		unlock()
	}

	if err := errors.Join(vs.noteJob(name), vs.followSurvivor(name)); err != nil {
		vs.cfg.Logger.Warn("have a volume follow the tasks that still run", "volume", name, "err", err)
	}
}

// SettleAll catches up with the crash of the last daemon, and with the containers that have ended without one.
func (vs *Service) SettleAll() {
	for _, v := range vs.cfg.Store.List() {
		if v.Tracked() {
			vs.settleAfter(v.Name)
		}
	}
}

// noteJob keeps what hasCompleted says of a volume's service, since the container of a hook is soon removed.
func (vs *Service) noteJob(name string) error {
	records := vs.recordsOf(name)
	origin := records.Origin()
	if origin.Service == "" || origin.IsJob || volume.IsUnnamedName(name) || !vs.hasCompleted(origin.Service) {
		return nil
	}

	defer vs.filling.lock(named(name))()
	if records.Origin() != origin {
		return nil
	}
	origin.IsJob = true
	return records.SetOrigin(origin)
}

// followSurvivor is for a volume whose image has lost its last task, while others of the service run on. That is how a failed start-first
// update ends, and its rollback starts no task.
func (vs *Service) followSurvivor(name string) error {
	if survivor, _ := vs.survivorOf(name); survivor == nil {
		return nil
	}
	defer vs.filling.lock(named(name))()
	survivor, v := vs.survivorOf(name)
	if survivor == nil {
		return nil
	}

	rootfs, err := vs.cfg.Images.Mounts(context.Background(), survivor.Record().ID)
	if err != nil {
		return err
	}
	image := imageOf(rootfs)
	defer image.close()
	return vs.followImage(survivor, v, image)
}

// survivorOf returns the newest running task of the service that a named volume follows, unless a task has the volume's image.
func (vs *Service) survivorOf(name string) (survivor *containers.Entry, mount record.Volume) {
	origin := vs.recordsOf(name).Origin()
	if origin.Service == "" {
		return nil, mount
	}

	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		for _, v := range r.Volumes {
			if v.Name != name || !c.HasMounts() || vs.followingOf(r, v) != followsAsNamed || serviceOf(r) != origin.Service {
				continue
			}
			if r.Image == origin.Image {
				return nil, mount
			}
			if survivor == nil && r.State.Active() {
				survivor, mount = c, v
			}
		}
	}
	return survivor, mount
}

// settle finishes what a crash has cut short, and disposes of the files that have made way for an image's. starting, which may be nil,
// has not mounted anything yet. The volume's vs.filling is held.
func (vs *Service) settle(name string, starting *containers.Entry) {
	if isFolder(name) || !vs.recordsOf(name).HasLeftovers() {
		return
	}
	defer vs.Sync.Changed()

	followed := vs.withMounts(name, starting)
	err := followed.FinishUpdate()
	var spares []string
	if users, isKnown := vs.usersOf(followed, starting); isKnown && err == nil {
		spares, err = followed.Settle(users)
	}

	for _, spare := range spares {
		vs.cfg.Logger.Warn("a task wrote to a volume while that got the files of another image: its files are kept as a spare", "volume", name, "spare", spare)
		vs.cfg.Events.EmitVolume(spare, volumes.Local, events.ActionCreate)
	}
	if err != nil {
		vs.cfg.Logger.Warn("finish a volume's change of image: the next start or end of a container with it tries again", "volume", name, "err", err)
	}
}

// usersOf asks the kernel which directory of a volume each container has. That is not known of one that is starting or just ending, whose
// Release comes later.
func (vs *Service) usersOf(followed follow.Volume, starting *containers.Entry) (_ follow.Users, isKnown bool) {
	dirs := followed.Directories()
	var mounted mountedDirs
	if len(dirs) == 1 {
		return mounted.userOf, true // There is no former one to ask about.
	}

	for _, c := range vs.cfg.Containers.All() {
		if c == starting || !c.Mounts(followed.Name) {
			continue
		}

		r := c.Record()
		i := slices.IndexFunc(dirs, func(dir string) bool { return r.State.Active() && subtreeAt(dir).isMountedBy(r.State.Pid) })
		if i < 0 {
			return nil, false
		}
		info, err := os.Stat(dirs[i])
		if err != nil {
			return nil, false
		}
		mounted = append(mounted, mountedDir{info: info, image: r.Image})
	}
	return mounted.userOf, true
}

// mountedDirs go by the directories themselves and not by their paths, which an exchange swaps.
type mountedDirs []mountedDir

type mountedDir struct {
	info  os.FileInfo
	image string // of the container that has it
}

func (all mountedDirs) userOf(dir string) (follow.Origin, bool) {
	info, err := os.Stat(dir)
	for _, m := range all {
		if err != nil || os.SameFile(m.info, info) { // In doubt it stays.
			return follow.Origin{Image: m.image}, true
		}
	}
	return follow.Origin{}, false
}
