package rootfs

import (
	"fmt"
	"path"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// mountRoot mounts the root filesystem on Spec.Root.Path and keeps its handle.
func (b *builder) mountRoot() error {
	dst := b.plan.Spec.Root.Path
	if !path.IsAbs(dst) {
		return fmt.Errorf("root path %q is not absolute: %w", dst, errdefs.ErrInvalidArgument)
	}
	if len(b.plan.Rootfs) > 1 {
		return fmt.Errorf("root filesystem of %d mounts: only one is built yet: %w", len(b.plan.Rootfs), errdefs.ErrNotImplemented)
	}
	if len(b.plan.Rootfs) == 0 {
		if b.rootProp != 0 { // opened early
			b.attachRoot(dst)
			return nil
		}
		b.GetInto(b.root, "root "+dst, unix.SYS_OPEN_TREE, unix.AT_FDCWD, dst, cloneTree|unix.AT_RECURSIVE)
		b.attachRoot(dst)
		return nil
	}
	m := b.plan.Rootfs[0]
	o := parseOptions(m.Options)
	if b.plan.Root > 0 {
		b.Set(b.root, b.plan.Root)
		b.attachRoot(dst)
		return nil
	}
	if m.Type == "bind" || o.bind {
		b.GetInto(b.root, "root "+m.Source, unix.SYS_OPEN_TREE, unix.AT_FDCWD, m.Source, cloneTree|unix.AT_RECURSIVE)
		if o.set|o.clr != 0 {
			// A read-only bind may need mount points made inside: protect it at the end, through Root.Readonly.
			b.setAttr("root options", b.root, 0, o.set&^unix.MOUNT_ATTR_RDONLY, o.clr)
		}
		b.attachRoot(dst)
		return nil
	}
	if m.Type == "overlay" {
		return fmt.Errorf("root filesystem: an overlay is mounted beforehand, see MountOverlay: %w", errdefs.ErrInvalidArgument)
	}
	return fmt.Errorf("root filesystem of type %q: overlay and bind are offered: %w", m.Type, errdefs.ErrInvalidArgument)
}

func (b *builder) attachRoot(dst string) {
	if b.plan.AttachAt != "" {
		dst = b.plan.AttachAt
	}
	b.Do("mount root on "+dst, unix.SYS_MOVE_MOUNT, b.root, "", unix.AT_FDCWD, dst, unix.MOVE_MOUNT_F_EMPTY_PATH)
	if b.plan.OnHost {
		b.setPropagation("make the root private", b.root, unix.MS_PRIVATE, true)
	}
}
