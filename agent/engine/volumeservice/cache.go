package volumeservice

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api/knowndb"
	"skein/manager/api/redisargs"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime"
)

// This file hands the undeclared /data of Redis from one task of a slot to the next.

// cacheOf returns the mount of a task's own folder in such a volume. A person may mount the volume in other ways, which change nothing.
func cacheOf(r record.Container) (_ record.Volume, found bool) {
	for _, v := range r.Volumes {
		folder, ok := volumes.ParseTaskFolder(v.Subpath)
		isOwnFolder := ok && r.Task != "" && folder.TaskID == r.Task
		if isOwnFolder && volume.IsUndeclaredCache(v.Name) {
			return v, true
		}
	}
	return record.Volume{}, false
}

func isCacheServer(r record.Container) bool {
	spec := &swarm.ContainerSpec{Image: r.Config.Image, Command: r.Config.Entrypoint, Args: r.Config.Cmd, Env: r.Config.Env}
	return volume.IsCache(spec, volume.CacheDirectory)
}

// TakeOverCache gives a container that is about to start its folder. It is no part of Prepare, which "docker cp" calls for ended tasks too.
func (vs *Service) TakeOverCache(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount) error {
	r := c.Record()
	cache, found := cacheOf(r)
	if !found {
		return nil
	}

	image := imageOf(rootfs)
	defer image.close()
	shipped, err := image.folder(cache.Target)
	if err != nil {
		return fmt.Errorf("volume %s: %w", cache.Name, err)
	}
	if shipped != nil {
		defer shipped.Close()
	}

	shipsFiles, err := volumes.ShipsFiles(shipped)
	if err != nil {
		return fmt.Errorf("volume %s: read %s of the image: %w", cache.Name, cache.Target, err)
	}

	// The decision is final, so a start that is cancelled meanwhile must not make an image look unknown.
	ctx = context.WithoutCancel(ctx)
	own, _ := volumes.ParseTaskFolder(cache.Subpath) // cacheOf has read it.
	successor := volumes.Successor{
		TaskFolder:   vs.completeFolder(ctx, own, r.Config.Image), // It may have been prepared before an upgrade.
		SavesNothing: redisargs.SavesNothing(slices.Concat(r.Config.Entrypoint, r.Config.Cmd), r.Config.Env),
		Persists:     !isCacheServer(r),
		ShipsFiles:   shipsFiles,
	}
	inherits := func(idle volumes.TaskFolder) bool {
		return successor.Inherits(vs.completeFolder(ctx, idle, r.Config.Image))
	}

	defer vs.filling.lock(named(cache.Name))()
	if err := vs.cfg.Store.TakeOverFolder(cache.Name, cache.Subpath, vs.foldersOfOthers(c, cache.Name), shipped, inherits); err != nil {
		return fmt.Errorf("volume %s: %w", cache.Name, err)
	}
	c.SetMounting(true)
	return nil
}

// completeFolder adds the tag and the date that 0.13.0 left out of a folder's name, as far as the node still knows them.
func (vs *Service) completeFolder(ctx context.Context, folder volumes.TaskFolder, nextImage string) volumes.TaskFolder {
	if folder.Tag != volumes.UnknownTag {
		return folder
	}

	if img, err := vs.cfg.Images.Get(ctx, "sha256:"+folder.ImageID); err == nil {
		folder.ImageCreated = img.Created

		// A tag that has moved is gone from its old image. So the remaining names only tell Redis from Valkey.
		if isOtherProduct(slices.Concat(img.Tags, img.Digests), nextImage) {
			folder.Tag = volumes.NoTag
		}
	}

	for _, c := range vs.cfg.Containers.All() {
		if r := c.Record(); r.Task == folder.TaskID && r.Damage == "" {
			folder.Tag = volumes.TagOf(r.Config.Image)
		}
	}
	return folder
}

// isOtherProduct reports whether the names of an image say Redis where nextImage says Valkey, or the reverse.
func isOtherProduct(names []string, nextImage string) bool {
	productOf := func(image string) string { return path.Base(knowndb.Repository(image)) }
	isSameProduct := func(name string) bool { return productOf(name) == productOf(nextImage) }

	return slices.ContainsFunc(names, volume.IsRedisImage) && !slices.ContainsFunc(names, isSameProduct)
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
	if !beginsAnew || !vs.isAwaitedAsCache(stored.Name) {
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

// isAwaitedAsCache reports whether the tasks that are about to start with a folder in a volume are caches, and there is one. A restored
// volume gets a new stamp too, perhaps before any task, and has the files of a server that persists.
func (vs *Service) isAwaitedAsCache(name string) (isAwaited bool) {
	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		if cache, found := cacheOf(r); !found || cache.Name != name || r.State.Status != container.StateCreated {
			continue
		}
		if !isCacheServer(r) {
			return false
		}
		isAwaited = true
	}
	return isAwaited
}
