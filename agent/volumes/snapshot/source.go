// This file reads the directories that are copied. It goes by handles, so a program that writes to them cannot lead a walk elsewhere.

package snapshot

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxDepth bounds the nesting: each level holds two descriptors.
	maxDepth = 1024
	// settleTime is longer than the coarsest tick of a file's times. What has changed more recently may change again and keep its time.
	settleTime = 2 * time.Second
)

type inode struct{ dev, ino uint64 }

func inodeOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

// version is what a file was when it was copied. The zero value matches nothing.
type version struct {
	ctime   unix.Timespec // programs set mtime as they like
	size    int64
	settled bool
}

func versionOf(st *unix.Stat_t, timed bool) version {
	return version{st.Ctim, st.Size, timed && time.Since(time.Unix(st.Ctim.Unix())) > settleTime}
}

func (v version) matches(st *unix.Stat_t) bool {
	return v.settled && v.ctime == st.Ctim && v.size == st.Size
}

// isTimed reports whether the file system of a directory moves a file's time at a write through mmap.
func isTimed(dir *os.File) (bool, error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd(dir), &fs); err != nil {
		return false, fmt.Errorf("file system of %s: %w", dir.Name(), err)
	}
	return fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC || fs.Type == unix.BTRFS_SUPER_MAGIC, nil
}

func fd(f *os.File) int { return int(f.Fd()) }

func openAt(dir *os.File, name string, flags int) (*os.File, error) {
	n, err := unix.Openat(fd(dir), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(n), name), nil
}

func procPath(f *os.File) string { return "/proc/self/fd/" + strconv.Itoa(fd(f)) }

// errReplaced says that another file has taken a name meanwhile.
var errReplaced = errors.New("it was replaced")

func vanished(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) || errors.Is(err, errReplaced)
}

func readLink(dir *os.File, name string) ([]byte, error) {
	target := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd(dir), name, target)
	if err != nil {
		return nil, errors.Join(errReplaced, err)
	}
	return target[:n], nil
}

// writeOut cleans a file's pages. A write through mmap moves the time only when its page is clean, and a clone would have to do this in the pause.
func writeOut(f *os.File) error {
	return unix.SyncFileRange(fd(f), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
}

// openRegular opens the file that st describes, and makes st current. It opens no device that has taken the name meanwhile.
func openRegular(dir *os.File, name string, st *unix.Stat_t) (*os.File, error) {
	handle, err := openAt(dir, name, unix.O_PATH)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	seen := inodeOf(st)
	if err := unix.Fstat(fd(handle), st); err != nil {
		return nil, err
	}
	if inodeOf(st) != seen || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errReplaced
	}
	// Without O_NONBLOCK the lease of a program that stands still would hold the open up.
	return os.OpenFile(procPath(handle), unix.O_RDONLY|unix.O_NOATIME|unix.O_NONBLOCK, 0)
}

func lacksReflinks(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EXDEV)
}
