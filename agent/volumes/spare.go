package volumes

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"skein/manager/api/volume"
	"skein/runtime/atomicfile"
)

// KeepAsSpare makes a directory beside the data of a volume a spare of that volume, and returns its name.
func (s *Store) KeepAsSpare(of, dir string) (string, error) {
	// The empty volume comes first. Under a mark of ours, the files would be deleted after a crash.
	name := volume.FreeName(volume.AsideName, of, time.Now(), s.Has)
	if _, _, err := s.Create(Volume{Name: name}); err != nil {
		return "", err
	}

	if err := unix.Rename(dir, s.Path(name)); err != nil { // replaces an empty directory only
		deleteData, removeErr := s.Remove(name)
		if removeErr == nil {
			removeErr = deleteData()
		}
		return "", errors.Join(fmt.Errorf("keep %s as volume %s: %w", dir, name, err), removeErr)
	}
	return name, atomicfile.SyncDir(filepath.Join(s.dir, name))
}
