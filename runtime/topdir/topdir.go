// Package topdir tells the file system that the subdirectories of a directory are unrelated, as those of containers are. Used by
// agent/engine, runtime/image and runtime/supervisor.
package topdir

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const flag = 0x20000 // FS_TOPDIR_FL

// Mark does what `chattr +T` does, on ext4 without a journal. There each new file steps over all that were deleted from its block group in
// the last minutes, and the mark spreads the subdirectories over all groups. It is only a hint, so errors are ignored.
func Mark(dir string) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	if flags, err := unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS); err == nil && flags&flag == 0 && lacksJournal(fd) {
		_ = unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, int(flags|flag))
	}
}

func lacksJournal(fd int) bool {
	var st unix.Stat_t
	if unix.Fstat(fd, &st) != nil {
		return false
	}
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)))
	if err != nil {
		return false
	}
	task, _ := os.ReadFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "journal_task"))
	return string(task) == "<none>\n"
}
