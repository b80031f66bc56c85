package volumes

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"skein/runtime/diskfault"
)

// DiskFailed reports whether the file system that has a local volume's data has shut down or become read-only. That need not be the one of
// the state directory. A full disk has not failed. The call blocks while the disk hangs.
//
// It creates a file without a name, and waits for no write. On a dead device the file system gives up when it cannot commit that change,
// so a later call fails.
func (s *Store) DiskFailed(name string) bool {
	if v, err := s.Get(name); err != nil || v.Mounted() {
		return false
	}
	path := s.Path(name)
	// An app that watches its directory would hear of the file, so it is made beside the data where that is the same disk.
	if beside := filepath.Dir(path); onSameDevice(path, beside) {
		path = beside
	}
	// An error on the way to the directory may be that of another disk.
	dir, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(dir)
	file, err := unix.Openat(dir, ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return diskfault.Failed(err)
	}
	unix.Close(file)
	return false
}

func onSameDevice(a, b string) bool {
	var statA, statB unix.Stat_t
	return unix.Stat(a, &statA) == nil && unix.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}
