package rootfs

import (
	"errors"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/runtime/handle"
)

// moveMountBeneath is MOVE_MOUNT_BENEATH of Linux 6.5.
const moveMountBeneath = 0x200

// ReplaceFile binds source read-only at target in the mount namespace of a process, in place of the file that is bound there. Whoever opens
// target gets one of the two. The way to target is the container's to change, so expected must accept what is found there.
//
// Kernels before 6.5 can only cover the old mount. Its file must then stay: removing it would take the new mount along.
func ReplaceFile(pid int, source, target string, expected func(fs.FileInfo) bool) (covered bool, err error) {
	return replaceFile(pid, source, target, expected, moveMountBeneath)
}

func replaceFile(pid int, source, target string, expected func(fs.FileInfo) bool, beneath int) (covered bool, err error) {
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return false, failure("find the container's process", err)
	}
	defer unix.Close(pidfd)
	tree, err := Inner{Source: source, ReadOnly: true}.clone()
	if err != nil {
		return false, err
	}
	defer unix.Close(tree)
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV | unix.MOUNT_ATTR_NOEXEC}); err != nil {
		return false, failure("set the options of "+source, err)
	}
	err = inMountsOf(pidfd, func() error {
		fd, err := handle.Open(unix.AT_FDCWD, target, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS})
		if err != nil {
			return err
		}
		old := os.NewFile(uintptr(fd), target)
		defer old.Close()
		if info, err := old.Stat(); err != nil || !expected(info) {
			return errors.New("the container has put another file there")
		}
		const byHandles = unix.MOVE_MOUNT_F_EMPTY_PATH | unix.MOVE_MOUNT_T_EMPTY_PATH
		switch err := unix.MoveMount(tree, "", fd, "", byHandles|beneath); {
		case errors.Is(err, unix.EINVAL):
			covered = true
			return unix.MoveMount(tree, "", fd, "", byHandles)
		case err != nil:
			return err
		}
		return unix.Unmount(strconv.Itoa(fd), unix.MNT_DETACH)
	})
	if err != nil {
		return false, failure("replace "+target, err)
	}
	return covered, nil
}

// inMountsOf calls f on a thread in the mount namespace of a process. Its working directory is our /proc/self/fd, since umount takes no handle.
func inMountsOf(pidfd int, f func() error) error {
	fds, err := os.Open("/proc/self/fd")
	if err != nil {
		return err
	}
	defer fds.Close()
	return onOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Setns(pidfd, unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := fds.Chdir(); err != nil {
			return err
		}
		return f()
	})
}
