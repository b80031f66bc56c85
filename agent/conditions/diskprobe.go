package conditions

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// A disk counts as full below this room, which is about what a container with a small layer needs. Small disks need a fiftieth of their size.
const (
	leastFreeBytes  = 32 << 20
	leastFreeInodes = 64
)

// diskProbe rewrites one block of a file. That reaches the device, and on ext4 and XFS it forces no commit of the file system's journal.
type diskProbe struct {
	dir   string
	file  *os.File // it has no name, so nothing is left behind
	block [4096]byte
}

// write returns ENOSPC also for a disk that took the block but has no room for a container.
func (p *diskProbe) write(context.Context) error {
	if err := p.open(); err != nil {
		return err
	}
	_, err := p.file.WriteAt(p.block[:], 0)
	if err == nil {
		err = unix.Fdatasync(int(p.file.Fd()))
	}
	if err != nil {
		// The directory may be on a repaired disk the next time.
		p.file.Close()
		p.file = nil
		return err
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(p.dir, &fs); err != nil {
		return err
	}
	if isFull(&fs) {
		return unix.ENOSPC
	}
	return nil
}

func (p *diskProbe) open() (err error) {
	if p.file != nil {
		return nil
	}
	path := filepath.Join(p.dir, "disk-probe")
	p.file, err = os.OpenFile(path, os.O_CREATE|os.O_WRONLY|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	return os.Remove(path)
}

func isFull(fs *unix.Statfs_t) bool {
	// File systems that allocate inodes on demand report a total of zero.
	if fs.Files > 0 && fs.Ffree < leastFreeInodes {
		return true
	}
	freeBytes := fs.Bavail * uint64(fs.Bsize)
	totalBytes := fs.Blocks * uint64(fs.Bsize)
	return freeBytes < min(leastFreeBytes, totalBytes/50)
}

// writeCounter returns a function that reads how many writes the block device under dir has completed. That function never touches the disk.
func writeCounter(dir string) func() (count uint64, known bool) {
	const completedWritesField = 4
	device := blockDevice(dir)
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device))
	return func() (uint64, bool) {
		text, err := os.ReadFile(path)
		fields := strings.Fields(string(text))
		if err != nil || len(fields) <= completedWritesField {
			return 0, false
		}
		count, err := strconv.ParseUint(fields[completedWritesField], 10, 64)
		// The count stays zero on a device whose statistics are turned off.
		return count, err == nil && count > 0
	}
}

// blockDevice returns the number of the device that holds dir, or 0.
func blockDevice(dir string) uint64 {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return 0
	}
	if unix.Major(stat.Dev) != 0 {
		return stat.Dev
	}
	// btrfs makes up a device number for each subvolume, and yet another for the table of mounts. So only the path leads to the mount,
	// which names the real device.
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return 0
	}
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil || unix.Stat(mountedDevice(mounts, dir), &stat) != nil {
		return 0
	}
	return stat.Rdev
}

// mountedDevice returns the path of the device whose mount holds dir, or "" if that mount has no device.
func mountedDevice(mounts []*mountinfo.Info, dir string) string {
	innermost := &mountinfo.Info{}
	for _, m := range mounts {
		holdsDir := strings.HasPrefix(dir+"/", strings.TrimSuffix(m.Mountpoint, "/")+"/")
		if holdsDir && len(m.Mountpoint) >= len(innermost.Mountpoint) {
			innermost = m
		}
	}
	if !filepath.IsAbs(innermost.Source) {
		return ""
	}
	return innermost.Source
}
