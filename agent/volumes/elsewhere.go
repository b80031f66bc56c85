package volumes

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"skein/runtime/atomicfile"
)

// ScratchIn is Scratch in a directory outside the store. A link of the same name in the store leads the next start to it.
func (s *Store) ScratchIn(parent string) (dir string, remove func() error, _ error) {
	name := mark + "scratch-" + rand.Text()
	dir = filepath.Join(parent, name)
	link := filepath.Join(s.dir, name)
	if err := os.Symlink(dir, link); err != nil {
		return "", nil, err
	}
	remove = func() error { return deleteMarked(link) }
	if err := errors.Join(atomicfile.SyncDir(s.dir), os.Mkdir(dir, 0o700)); err != nil {
		return "", nil, errors.Join(err, remove())
	}
	return dir, remove, nil
}

// deleteMarked deletes an entry of the store that has our mark. A link that ScratchIn made takes its directory along, and no other link does.
func deleteMarked(path string) error {
	if dir, err := os.Readlink(path); err == nil && filepath.Base(dir) == filepath.Base(path) {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return deleteTree(path)
}

// Unpack has extract make a data directory in dir, and returns that when it is on the disk.
func Unpack(dir string, extract func(dir string) error) (data string, _ error) {
	return extracted(extract)(dir)
}
