package rootfs

import (
	"errors"
	"path"

	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/handle"
)

// Inner is a directory or file of the node that is mounted in a root filesystem.
type Inner struct {
	Source   string
	Subpath  string // of the source, resolved as if that were a root
	Target   string
	ReadOnly bool
	// Tree, if set, is a mount that is attached nowhere. It is mounted as it is, and Source only names it in errors.
	Tree *int
}

// Assemble mounts a root filesystem, and in it what is inner, in this order. It is attached nowhere: only the returned descriptor reaches it, and it
// is gone when that is closed. Mount points that are missing are made in the root filesystem and stay.
func Assemble(m runtime.Mount, inner []Inner) (int, error) {
	root, err := mountDetached(m)
	if err != nil {
		return -1, err
	}
	defer unix.Close(root)
	trees := make([]int, 0, len(inner))
	defer func() {
		for _, t := range trees {
			unix.Close(t)
		}
	}()
	for _, in := range inner {
		t, err := in.clone()
		if err != nil {
			return -1, err
		}
		trees = append(trees, t)
	}
	fd := -1
	err = onOwnThread(func() (err error) {
		fd, err = assemble(root, trees, inner)
		return err
	})
	return fd, err
}

// clone makes a mount of its own of the source.
func (in Inner) clone() (int, error) {
	if in.Tree != nil {
		return unix.FcntlInt(uintptr(*in.Tree), unix.F_DUPFD_CLOEXEC, 0)
	}
	fd, err := unix.Open(in.Source, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, failure("open "+in.Source, err)
	}
	defer unix.Close(fd)
	if in.Subpath != "" {
		sub, err := handle.Open(fd, in.Subpath, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS})
		if err != nil {
			return -1, failure("open "+in.Subpath+" of "+in.Source, err)
		}
		defer unix.Close(sub)
		fd = sub
	}
	tree, err := unix.OpenTree(fd, "", CloneTree|unix.AT_EMPTY_PATH|unix.AT_RECURSIVE)
	if err != nil {
		return -1, failure("clone "+in.Source, err)
	}
	attr := &unix.MountAttr{Propagation: unix.MS_PRIVATE} // what is mounted in it shall not show at the source
	if in.ReadOnly {
		attr.Attr_set = unix.MOUNT_ATTR_RDONLY
	}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, attr); err != nil {
		unix.Close(tree)
		return -1, failure("set the options of "+in.Source, err)
	}
	return tree, nil
}

// assemble puts the trees together where only the calling thread sees it, for older kernels attach nothing to a mount that is attached nowhere.
func assemble(root int, trees []int, inner []Inner) (int, error) {
	if err := leaveMounts(); err != nil {
		return -1, err
	}
	const at = "/proc" // a directory that is there for sure
	if err := unix.MoveMount(root, "", unix.AT_FDCWD, at, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return -1, failure("attach the root filesystem", err)
	}
	for i, in := range inner {
		point, err := mountPoint(root, trees[i], in.Target)
		if err == nil {
			err = unix.MoveMount(trees[i], "", point, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
			unix.Close(point)
		}
		if err != nil {
			return -1, failure("mount "+in.Source+" on "+in.Target, err)
		}
	}
	fd, err := unix.OpenTree(unix.AT_FDCWD, at, CloneTree|unix.AT_RECURSIVE)
	if err != nil {
		return -1, failure("clone the root filesystem", err)
	}
	if err := unix.Unmount(at, unix.MNT_DETACH); err != nil { // see overlayByLinks
		unix.Close(fd)
		return -1, failure("detach the root filesystem", err)
	}
	return fd, nil
}

// mountPoint opens what a tree is to be mounted on, and makes it if it is missing.
func mountPoint(root, tree int, target string) (int, error) {
	var st unix.Stat_t
	if err := unix.Fstat(tree, &st); err != nil {
		return -1, err
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return handle.MakeDirs(root, target)
	}
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	fd, err := handle.Open(root, target, how)
	if !errors.Is(err, unix.ENOENT) {
		return fd, err
	}
	parent, err := handle.MakeDirs(root, path.Dir(target))
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)
	if err := unix.Mknodat(parent, path.Base(target), unix.S_IFREG|0o644, 0); err != nil && !errors.Is(err, unix.EEXIST) {
		return -1, err
	}
	return handle.Open(root, target, how)
}
