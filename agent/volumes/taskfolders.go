package volumes

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"skein/runtime/atomicfile"
)

// This file keeps a volume in which each task mounts a folder of its own, and may inherit that of its predecessor.
// The folder's name is the only record, so it moves with the data. A folder gets and loses its name by a rename, so after a crash no task
// inherits half of one.

// TakeOverFolder makes a TaskFolder present, and deletes all others that are not mounted. If there is none to inherit, the folder is a copy
// of the directory src, or empty if that is nil.
func (s *Store) TakeOverFolder(name, folder string, mounted []string, src *os.File, inherits func(TaskFolder) bool) error {
	root, err := os.OpenRoot(s.Path(name))
	if err != nil {
		return err
	}
	defer root.Close()

	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return err
	}
	idle := slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(mounted, e.Name()) })
	inherited, err := newestInheritable(idle, inherits)
	if err != nil {
		return err
	}

	for _, entry := range idle {
		if entry.Name() == inherited {
			continue
		}
		if err := s.DropFolder(name, entry.Name()); err != nil {
			return err
		}
	}

	switch inherited {
	case folder: // An earlier attempt to start has got this far.
	case "":
		err = createFolder(root, folder, src)
	default:
		err = root.Rename(inherited, folder)
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(root.Name())
}

// NewestFolder returns the TaskFolder that a server which persists would inherit, "" if the volume has none.
func (s *Store) NewestFolder(name string) (string, error) {
	entries, err := os.ReadDir(s.Path(name))
	if err != nil {
		return "", err
	}
	return newestInheritable(entries, Successor{Persists: true}.Inherits)
}

// newestInheritable returns "" if there is none. There are several only if tasks that ran side by side have ended together.
func newestInheritable(folders []fs.DirEntry, inherits func(TaskFolder) bool) (newest string, _ error) {
	var changed time.Time
	for _, folder := range folders {
		if parsed, ok := ParseTaskFolder(folder.Name()); !ok || !inherits(parsed) {
			continue
		}

		info, err := folder.Info()
		if err != nil {
			return "", err
		}
		if info.ModTime().After(changed) {
			newest = folder.Name()
			changed = info.ModTime()
		}
	}
	return newest, nil
}

// ShipsFiles reports whether a directory of an image, which may be nil, has any entry.
func ShipsFiles(dir *os.File) (bool, error) {
	if dir == nil {
		return false, nil
	}
	return hasEntries(dir)
}

func createFolder(root *os.Root, folder string, src *os.File) error {
	if src == nil {
		return root.Mkdir(folder, 0o755)
	}

	partial := mark + "new"
	if err := root.Mkdir(partial, 0o700); err != nil {
		return err
	}
	dir, err := root.Open(partial)
	if err != nil {
		return err
	}
	defer dir.Close()

	if err := copyDir(dir, src, 0); err != nil {
		return err
	}

	// The usual image has no files there, and must not wait for all writes of the node.
	if hasFiles, _ := hasEntries(dir); hasFiles {
		err = SyncFilesystem(root.Name())
	} else {
		err = dir.Sync()
	}
	if err != nil {
		return err
	}
	return root.Rename(partial, folder)
}

// DropFolder deletes a TaskFolder, if it still exists.
func (s *Store) DropFolder(name, folder string) error {
	root, err := os.OpenRoot(s.Path(name))
	if err != nil {
		return err
	}
	defer root.Close()

	removed := mark + "removed-" + rand.Text()
	if err := root.Rename(folder, removed); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	if err := atomicfile.SyncDir(root.Name()); err != nil {
		return err
	}
	return root.RemoveAll(removed)
}
