package kernel

import "golang.org/x/sys/unix"

// Disk returns the use and size of the file system of a path, 0 when the kernel does not say. As in df's percentage, blocks that are
// reserved for root are not part of the size.
func Disk(path string) (usedBytes, sizeBytes int64) {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) != nil {
		return 0, 0
	}
	used := int64(fs.Blocks-fs.Bfree) * fs.Frsize
	return used, used + int64(fs.Bavail)*fs.Frsize
}
