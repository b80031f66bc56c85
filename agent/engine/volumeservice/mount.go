package volumeservice

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/runtime"
)

// Prepare mounts volumes with options, and copies what the image has at a volume's target into a volume that is empty. Of containers
// that start together the first one fills it, the others wait. Containers with other volumes do not.
func (vs *Service) Prepare(ctx context.Context, c *containers.Entry, rootfs []runtime.Mount) error {
	r := c.Record()
	defer vs.allowMountPoints(r) // The image may bring some of them.
	data := dataOf(r)
	if len(data) == 0 {
		return nil
	}
	defer vs.filling.lock(named(data...))() // Folders too: one may be being restored or moved.
	var root *os.File
	for _, v := range r.Volumes {
		if err := vs.cfg.Store.Mount(ctx, v.Name); err != nil {
			return err
		}
		if err := vs.cfg.Store.FinishPopulate(v.Name); err != nil {
			return err
		}
		if !v.NoCopy {
			if err := vs.dropLostAndFound(v.Name); err != nil {
				return fmt.Errorf("volume %s: %w", v.Name, err)
			}
		}
		empty, err := vs.cfg.Store.Empty(v.Name)
		if err != nil {
			return err
		}
		inUse := slices.ContainsFunc(vs.cfg.Containers.All(), func(o *containers.Entry) bool { return o != c && o.Mounts(v.Name) })
		mayFill := empty
		if v.Subpath != "" {
			mayFill = !inUse
		}
		if v.NoCopy || !mayFill {
			continue
		}
		if root == nil {
			if root, err = files.OpenImage(rootfs); err != nil {
				return fmt.Errorf("volume %s: open the image: %w", v.Name, err)
			}
			defer root.Close()
		}
		// The container that has the volume may just have written its first file.
		if err := vs.populate(v, root, inUse); err != nil && !errors.Is(err, volumes.ErrNotEmpty) {
			return err
		}
	}
	c.SetMounting(true)
	return nil
}

func (vs *Service) populate(v record.Volume, root *os.File, inUse bool) error {
	src, err := files.OpenIn(root, v.Target, os.O_RDONLY|syscall.O_DIRECTORY)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil // nothing to copy
	}
	if err != nil {
		return fmt.Errorf("volume %s: open %s of the image: %w", v.Name, v.Target, err)
	}
	defer src.Close()
	if v.Subpath != "" {
		return vs.cfg.Store.PopulateSubpath(v.Name, v.Subpath, src)
	}

	fill := func() error { return vs.cfg.Store.Populate(v.Name, src, inUse) }
	if inUse {
		return fill() // The copy counts as a write, since the other container's writes could not be told from it.
	}
	return vs.unwritten.CopyImage(vs.cfg.Store.Path(v.Name), fill)
}

// Release is called when a start of the container, or a run, is over. It unmounts the volumes with options that no container runs with.
func (vs *Service) Release(c *containers.Entry) {
	c.SetMounting(false)
	vs.recheckAfterEnd(c.Record())
	vs.dropOutlivedCache(c)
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
