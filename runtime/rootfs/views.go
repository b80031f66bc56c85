package rootfs

import (
	"path"

	"golang.org/x/sys/unix"

	"skein/runtime"
)

// WithRootOf calls f on a thread of its own that sees a writable copy of a process's mounts at dir. Processes that f starts see it too.
func WithRootOf(pidfd int, dir string, f func() error) error {
	var tree int
	err := onOwnThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Setns(pidfd, unix.CLONE_NEWNS); err != nil {
			return err
		}
		tree, err = Inner{Source: "/"}.clone()
		return err
	})
	if err != nil {
		return failure("copy the container's mounts", err)
	}
	defer unix.Close(tree)
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_RDONLY}); err != nil {
		return failure("make the copy of the root filesystem writable", err)
	}
	return withAttached(tree, dir, f)
}

// MountPoint is where something will be mounted in a part of a root filesystem.
type MountPoint struct {
	Name string // below the part
	Like int    // a descriptor, which says whether that is a file or a directory
}

// OpenPart mounts a file or directory of a root filesystem read-only, attached nowhere. No link leads subpath out of the root.
// Mount points that are missing are made first, and stay.
func OpenPart(m runtime.Mount, subpath string, points ...MountPoint) (int, error) {
	root, err := mountDetached(m)
	if err != nil {
		return -1, err
	}
	defer unix.Close(root)
	fd := -1
	err = withAttached(root, "/proc", func() (err error) { // older kernels clone nothing of a mount that is attached nowhere
		for _, p := range points {
			point, err := mountPoint(root, p.Like, path.Join("/", subpath, p.Name))
			if err != nil {
				return failure("make the mount point "+p.Name, err)
			}
			unix.Close(point)
		}

		fd, err = Inner{Source: "/proc", Subpath: subpath, ReadOnly: true}.clone()
		return err
	})
	return fd, err
}

// withAttached calls f on a thread that alone sees tree at dir.
func withAttached(tree int, dir string, f func() error) error {
	return onOwnThread(func() error {
		if err := leaveMounts(); err != nil {
			return err
		}
		if err := unix.MoveMount(tree, "", unix.AT_FDCWD, dir, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return failure("attach the root filesystem", err)
		}
		defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }() // the thread's end does it too, but later
		return f()
	})
}

func mountDetached(m runtime.Mount) (int, error) {
	if m.Type == "bind" || m.Type == "rbind" {
		return Inner{Source: m.Source}.clone()
	}
	return MountOverlay(m, Probe())
}
