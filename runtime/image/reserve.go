package image

import (
	"os"

	"golang.org/x/sys/unix"
)

const reservedBytes = 256 << 10

// reserveSpace holds some of the disk until release, where the file system allows it. A download that fills the disk would leave the
// databases no room to record its removal.
func reserveSpace(dir string) (release func()) {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return func() {}
	}
	_ = unix.Fallocate(int(f.Fd()), 0, 0, reservedBytes) // of a disk that is full already, the work itself will tell
	return func() { f.Close() }
}
