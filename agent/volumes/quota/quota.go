// Package quota limits the size of a directory tree with a project quota of XFS or ext4. The filesystem keeps all state: a project whose files
// are deleted is free again.
package quota

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
)

// Our projects are far from the small numbers of administrators and Docker.
const (
	firstProject = 0x536b0000
	maxProjects  = 1 << 16
)

// Of linux/quota.h, linux/dqblk_xfs.h and linux/fs.h.
const (
	getQuota       = 0x800007
	setQuota       = 0x800008
	getState       = 'X'<<8 + 5
	projectQuota   = 2
	enforced       = 1 << 5
	blockLimits    = 1
	blockSize      = 1024
	getAttr        = 0x801c581f
	setAttr        = 0x401c5820
	inheritProject = 0x200
)

// dqblk is struct if_dqblk.
type dqblk struct {
	hard, soft uint64
	_          [3]uint64
	inodes     uint64
	_          [2]uint64
	valid      uint32
}

// choosing is held from finding a free project until it has a file.
var choosing sync.Mutex

// Set limits dir, which is new and holds only directories, to size bytes.
func Set(dir string, size int64) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	var state [64]uint16 // struct fs_quota_stat; the second word has the flags
	if err := quotactl(f, getState, 0, unsafe.Pointer(&state)); err != nil || state[1]&enforced == 0 {
		return errkind.Invalid("the filesystem of %s has no quota support: put the state directory on XFS or ext4, mounted with prjquota", filepath.Dir(dir))
	}
	choosing.Lock()
	defer choosing.Unlock()
	id, err := freeProject(f)
	if err == nil {
		blocks := (uint64(size) + blockSize - 1) / blockSize
		err = quotactl(f, setQuota, id, unsafe.Pointer(&dqblk{hard: blocks, soft: blocks, valid: blockLimits}))
	}
	if err == nil {
		err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.IsDir() {
				return err
			}
			return assign(path, id)
		})
	}
	if err != nil {
		return fmt.Errorf("set the quota of %s: %w", dir, err)
	}
	return nil
}

func freeProject(f *os.File) (uint32, error) {
	for id := uint32(firstProject); id < firstProject+maxProjects; id++ {
		var q dqblk
		if err := quotactl(f, getQuota, id, unsafe.Pointer(&q)); err != nil && !errors.Is(err, unix.ENOENT) {
			return 0, err
		}
		if q.inodes == 0 {
			return id, nil
		}
	}
	return 0, fmt.Errorf("%d directories have one already: remove volumes or containers", maxProjects)
}

func quotactl(f *os.File, command, id uint32, arg unsafe.Pointer) error {
	if _, _, errno := unix.Syscall6(unix.SYS_QUOTACTL_FD, f.Fd(), uintptr(command<<8|projectQuota), uintptr(id), uintptr(arg), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// assign puts a directory, and what is created in it later, into a project.
func assign(dir string, id uint32) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	var attr struct{ flags, _, _, project, _, _, _ uint32 } // struct fsxattr
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), getAttr, uintptr(unsafe.Pointer(&attr))); errno != 0 {
		return errno
	}
	attr.flags, attr.project = attr.flags|inheritProject, id
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), setAttr, uintptr(unsafe.Pointer(&attr))); errno != 0 {
		return errno
	}
	return nil
}
