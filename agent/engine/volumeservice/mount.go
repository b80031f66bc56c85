package volumeservice

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/runtime"
)

// Prepare mounts volumes with options, and copies what the image has at a volume's target into a volume that is empty. Of containers
// that start together the first one fills it, the others wait. Containers with other volumes do not.
func (vs *Service) Prepare(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount) error {
	return vs.prepare(ctx, c, rootfs, false)
}

// PrepareStart is Prepare for a container that is about to run, whose image its volumes may follow. "docker cp" with an ended task must
// not bring that task's files back.
func (vs *Service) PrepareStart(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount) error {
	return vs.prepare(ctx, c, rootfs, true)
}

func (vs *Service) prepare(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount, isStart bool) error {
	r := c.Record()
	defer vs.allowMountPoints(r) // The image may bring some of them.
	data := dataOf(r)
	if len(data) == 0 {
		return nil
	}
	defer vs.filling.lock(named(data...))() // Folders too: one may be being restored or moved.
	image := imageOf(rootfs)
	defer image.close()

	for _, v := range r.Volumes {
		if err := vs.cfg.Store.Mount(ctx, v.Name); err != nil {
			return err
		}
		if err := vs.cfg.Store.FinishPopulate(v.Name); err != nil {
			return err
		}
		vs.settle(v.Name, c)
	}

	for _, v := range r.Volumes {
		if isStart {
			if err := vs.followImage(c, v, image); err != nil {
				return err
			}
		}
		if err := vs.fillIfEmpty(c, v, image); err != nil {
			return err
		}
	}
	c.SetMounting(true)
	return nil
}

func (vs *Service) isMountedByOthers(c *containers.Entry, volume string) bool {
	return slices.ContainsFunc(vs.cfg.Containers.All(), func(other *containers.Entry) bool { return other != c && other.Mounts(volume) })
}

func (vs *Service) fillIfEmpty(c *containers.Entry, v record.Volume, image *imageFolders) error {
	if v.NoCopy {
		return nil
	}
	if err := vs.dropLostAndFound(v.Name); err != nil {
		return fmt.Errorf("volume %s: %w", v.Name, err)
	}

	mayFill, err := vs.cfg.Store.Empty(v.Name)
	if err != nil {
		return err
	}
	inUse := vs.isMountedByOthers(c, v.Name)
	if v.Subpath != "" {
		mayFill = !inUse
	}
	if !mayFill {
		return nil
	}

	src, err := image.folder(v.Target)
	if err != nil {
		return fmt.Errorf("volume %s: %w", v.Name, err)
	}
	if src == nil {
		return nil
	}
	defer src.Close()

	// The container that has the volume may just have written its first file.
	if err := vs.populate(c.Record(), v, src, inUse); !errors.Is(err, volumes.ErrNotEmpty) {
		return err
	}
	return nil
}

func (vs *Service) populate(r record.Container, v record.Volume, src *os.File, inUse bool) error {
	if v.Subpath != "" {
		return vs.cfg.Store.PopulateSubpath(v.Name, v.Subpath, src)
	}
	if err := vs.recordFill(r, v, src); err != nil {
		return fmt.Errorf("fill volume %s from the image: %w", v.Name, err)
	}

	fill := func() error { return vs.cfg.Store.Populate(v.Name, src, inUse) }
	if inUse {
		return fill() // To the tracker the copy is a write, since the other container's writes could not be told from it.
	}
	return vs.unwritten.CopyImage(vs.cfg.Store.Path(v.Name), fill)
}

// Release is called when a start of the container, or a run, is over. It unmounts the volumes with options that no container runs with.
func (vs *Service) Release(c *containers.Entry) {
	c.SetMounting(false)
	vs.recheckAfterEnd(c.Record())
	vs.dropOutlivedCache(c)
	for _, v := range c.Record().Volumes {
		if !v.Anonymous {
			vs.settleAfter(v.Name)
		}
	}
	if slices.ContainsFunc(c.Record().Volumes, func(v record.Volume) bool { return !v.Anonymous }) {
		vs.Sync.Changed() // one may be new, or have its first files
	}
	for _, v := range c.Record().Volumes {
		if known, err := vs.cfg.Store.Get(v.Name); err == nil && known.Mounted() {
			vs.unmountUnused(v.Name)
		}
	}
}

func (vs *Service) unmountUnused(volume string) {
	defer vs.filling.lock([]record.Volume{{Name: volume}})()
	if slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool { return c.Mounts(volume) }) {
		return
	}
	if err := vs.cfg.Store.Unmount(volume); err != nil {
		vs.cfg.Logger.Error("release a volume", "volume", volume, "err", err)
	}
}

// UnmountIdle unmounts every volume with options that no container runs with.
func (vs *Service) UnmountIdle() {
	for _, v := range vs.cfg.Store.List() {
		if v.Mounted() {
			vs.unmountUnused(v.Name)
		}
	}
}
