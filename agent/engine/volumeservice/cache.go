package volumeservice

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime"
)

// This file hands the undeclared /data of Redis from one task of a slot to the next.

// cacheOf returns the mount of a task's own folder in such a volume. A person may mount the volume in other ways, which change nothing.
func cacheOf(r record.Container) (_ record.Volume, found bool) {
	for _, v := range r.Volumes {
		isOwnFolder := r.Task != "" && strings.HasSuffix(v.Subpath, r.Task)
		if isOwnFolder && volume.IsUndeclaredCache(v.Name) {
			return v, true
		}
	}
	return record.Volume{}, false
}

// TakeOverCache gives a container that is about to start its folder. It is no part of Prepare, which "docker cp" calls for ended tasks too.
func (vs *Service) TakeOverCache(c *containers.Entry, rootfs []runtime.Mount) error {
	cache, found := cacheOf(c.Record())
	if !found {
		return nil
	}

	image, err := files.OpenImage(rootfs)
	if err != nil {
		return fmt.Errorf("volume %s: open the image: %w", cache.Name, err)
	}
	defer image.Close()

	shipped, err := files.OpenIn(image, cache.Target, os.O_RDONLY|syscall.O_DIRECTORY)
	if err == nil {
		defer shipped.Close()
	} else if !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("volume %s: open %s of the image: %w", cache.Name, cache.Target, err)
	}

	defer vs.filling.lock(named(cache.Name))()
	if err := vs.cfg.Store.TakeOverFolder(cache.Name, cache.Subpath, vs.foldersOfOthers(c, cache.Name), shipped); err != nil {
		return fmt.Errorf("volume %s: %w", cache.Name, err)
	}
	c.SetMounting(true)
	return nil
}

// dropOutlivedCache deletes the folder of an ended task beside which another one runs, as in a start-first update. The next task must
// inherit from the one that has stayed.
func (vs *Service) dropOutlivedCache(c *containers.Entry) {
	r := c.Record()
	cache, found := cacheOf(r)
	if !found || r.State.Active() {
		return
	}

	defer vs.filling.lock(named(cache.Name))()
	if len(vs.foldersOfOthers(c, cache.Name)) == 0 {
		return
	}
	if err := vs.cfg.Store.DropFolder(cache.Name, cache.Subpath); err != nil {
		vs.cfg.Logger.Warn("delete the files of a replaced task", "volume", cache.Name, "err", err)
	}
}

// foldersOfOthers returns the folders of a volume with which other tasks run, or are starting.
func (vs *Service) foldersOfOthers(c *containers.Entry, name string) (folders []string) {
	for _, other := range vs.cfg.Containers.All() {
		if other == c || !other.Mounts(name) {
			continue
		}

		r := other.Record()
		if cache, _ := cacheOf(r); cache.Name == name && r.State.Status != container.StateExited {
			folders = append(folders, cache.Subpath)
		}
	}
	return folders
}

// dropOutdatedCache empties a cache that is about to get the stamp of a new volume. Its slot returns from another node then, and must not
// bring back the jobs and sessions of before it left. A move and an adoption continue a stamp instead.
func (vs *Service) dropOutdatedCache(next *volumepb.Stamp) error {
	stored, _ := vs.cfg.Store.Get(next.Name) // Stamping reports a volume that is gone.
	beginsAnew := next.Generation == 1 && next.Id != stored.ID
	if !beginsAnew || !volume.IsUndeclaredCache(stored.Name) {
		return nil
	}

	folders, err := os.ReadDir(vs.cfg.Store.Path(stored.Name))
	if err != nil {
		return err
	}
	mounted := vs.foldersOfOthers(nil, stored.Name)
	for _, folder := range folders {
		if slices.Contains(mounted, folder.Name()) {
			continue
		}
		if err := vs.cfg.Store.DropFolder(stored.Name, folder.Name()); err != nil {
			return err
		}
	}
	return nil
}
