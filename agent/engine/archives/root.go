package archives

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/agent/engine/containers"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/agent/engine/spec"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/rootfs"
)

// withRoot calls f with a handle of the container's root filesystem: of the running process, or of its layers, mounted where nobody else
// sees it. With a name, which is the path that is asked for, the container's volumes and binds are there, too. A container that does not run
// cannot be started meanwhile.
func (ar *Service) withRoot(ctx context.Context, ref, name string, f func(root *os.File, r record.Container) error) error {
	c, err := ar.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	if r := c.Record(); r.State.Active() {
		root, err := ar.openRunning(ctx, r)
		if err != nil {
			return err
		}
		defer root.Close()
		return f(root, r)
	}
	if err := c.Acquire(); err != nil {
		return err
	}
	defer c.Op.Unlock()
	r := c.Record()
	if r.State.Active() {
		return errkind.Conflict("container %s was started meanwhile: try again", r.ID)
	}
	if err := ar.cfg.Clean(ctx, c); err != nil { // one mount of the writable layer at a time
		return err
	}
	mounts, err := ar.layers(ctx, r)
	if err != nil {
		return err
	}
	var root *os.File
	if name == "" {
		root, err = files.OpenStopped(mounts)
	} else {
		defer ar.cfg.Volumes.Release(c)
		root, err = ar.openWithMounts(ctx, c, name, mounts)
	}
	if err != nil {
		return fmt.Errorf("container %s: root filesystem: %w", r.Name, err)
	}
	defer root.Close()
	return f(root, r)
}

// idMaps are those of the root that withRoot opens. The layers of a stopped container are mounted without any.
func (ar *Service) idMaps(r record.Container) files.IDMaps {
	if n := ar.cfg.Node(); r.State.Active() && n.Remapped(r.HostConfig) {
		return files.IDMaps(*n.UserNS)
	}
	return files.IDMaps{}
}

// layers returns the mounts of a container's root filesystem. One that never ran gets its writable layer here.
func (ar *Service) layers(ctx context.Context, r record.Container) ([]runtime.Mount, error) {
	img, err := ar.cfg.Images.Get(ctx, r.Image)
	if err != nil {
		return nil, fmt.Errorf("container %s: its image: %w", r.Name, err)
	}
	mounts, err := ar.cfg.Images.Prepare(ctx, r.ID, img)
	if err != nil {
		return nil, fmt.Errorf("container %s: root filesystem: %w", r.Name, err)
	}
	return mounts, nil
}

// openRunning opens the root of a running container's process.
func (ar *Service) openRunning(ctx context.Context, r record.Container) (*os.File, error) {
	root, err := os.OpenFile(fmt.Sprintf("/proc/%d/root", r.State.Pid), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, errkind.Conflict("container %s ended meanwhile: try again", r.ID)
	}
	// The pid was still the container's when it was opened if it is now: the supervisor has not reaped it.
	if st, err := ar.cfg.Supervisor.State(ctx, r.ID); err != nil || st.Pid != r.State.Pid || st.Status == runtime.Stopped {
		root.Close()
		return nil, errkind.Conflict("container %s ended meanwhile: try again", r.ID)
	}
	return root, nil
}

// openWithMounts opens the root filesystem of a container that does not run, with its volumes, binds and images in it. Volumes are filled first, as by a
// start. A bind whose source is missing matters only to who asks for name on it. The caller holds c.Op and releases the volumes when done.
func (ar *Service) openWithMounts(ctx context.Context, c *containers.Entry, name string, mounts []runtime.Mount) (*os.File, error) {
	r := c.Record()
	var inner []rootfs.Inner
	binds, err := spec.Binds(r)
	if err != nil {
		return nil, err
	}
	for _, m := range binds {
		if _, err := spec.BindMount(m); err == nil {
			inner = append(inner, rootfs.Inner{Source: m.Source, Target: path.Clean(m.Target), ReadOnly: m.ReadOnly})
		} else if isWithin(name, m.Target) {
			return nil, err
		}
	}
	for _, v := range r.Volumes {
		if volume.IsUndeclaredCache(v.Name) && v.Subpath != "" {
			if _, err := os.Lstat(path.Join(ar.cfg.VolumeStore.Path(v.Name), v.Subpath)); err != nil {
				continue // Another task of the slot has the folder.
			}
		}
		inner = append(inner, rootfs.Inner{Source: ar.cfg.VolumeStore.Path(v.Name), Subpath: v.Subpath, Target: path.Clean(v.Target), ReadOnly: v.ReadOnly})
	}
	trees, err := snapshots.Open(ctx, ar.cfg.Images, r)
	if err == nil {
		defer trees.Close()
	}
	for i, m := range spec.ImageMounts(r.HostConfig) {
		if err == nil {
			inner = append(inner, rootfs.Inner{Source: m.Source, Tree: &trees[i], Target: path.Clean(m.Target)})
		} else if isWithin(name, m.Target) {
			return nil, err
		}
	}
	if len(inner) == 0 || len(mounts) != 1 {
		return files.OpenStopped(mounts)
	}
	if err := ar.cfg.Volumes.Prepare(ctx, c, mounts); err != nil {
		return nil, err
	}
	slices.SortStableFunc(inner, func(a, b rootfs.Inner) int { return strings.Count(a.Target, "/") - strings.Count(b.Target, "/") })
	fd, err := rootfs.Assemble(mounts[0], inner)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "rootfs"), nil
}

// isWithin reports whether name is dir or in it.
func isWithin(name, dir string) bool {
	return project.Within("/"+name, "/"+dir)
}
