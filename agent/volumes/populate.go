package volumes

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"skein/runtime/atomicfile"
)

// This file fills a volume from an image. The volume's directory is never replaced, because a container may have it mounted. That container
// may write meanwhile, and whatever it has made first stays.

// readyDir, beside a volume's data, has a complete copy of an image's files that is being moved in.
const readyDir = "_ready"

// ErrNotEmpty is the error of Populate for a volume that has files.
var ErrNotEmpty = errors.New("it is not empty")

// Populate fills an empty volume with a copy of the directory src. Links in src are copied, never followed. A volume with options must be
// mounted. The root gets the owner and mode of src, though for a volume in use only if needsOwner says so.
func (s *Store) Populate(name string, src *os.File, inUse bool) error {
	if err := s.populate(name, src, inUse); err != nil {
		return fmt.Errorf("fill volume %s from the image: %w", name, err)
	}
	return nil
}

func (s *Store) populate(name string, src *os.File, inUse bool) error {
	root, err := os.Open(s.Path(name))
	if err != nil {
		return err
	}
	defer root.Close()

	hasData, err := hasEntries(root)
	if err != nil {
		return err
	}
	if hasData {
		return ErrNotEmpty
	}
	if inUse {
		needed, err := needsOwner(root, src)
		if err != nil {
			return err
		}
		if !needed {
			return s.addFiles(name, root, src)
		}
	}

	// The owner comes first, since FinishPopulate has no image to take it from. The times come last, since each new entry changes them.
	if err := copyAttributes(root, src); err != nil {
		return err
	}
	if err := s.addFiles(name, root, src); err != nil {
		return err
	}
	return copyAttributes(root, src)
}

// needsOwner reports whether a volume is still root's, while the image lets another user write to src. Any other change could only lock
// out the container that has the volume.
func needsOwner(root, src *os.File) (bool, error) {
	var ofVolume, ofImage unix.Stat_t
	if err := errors.Join(unix.Fstat(int(root.Fd()), &ofVolume), unix.Fstat(int(src.Fd()), &ofImage)); err != nil {
		return false, err
	}

	isRoots := ofVolume.Uid == 0 && ofVolume.Mode&unix.S_IWOTH == 0
	hasOtherWriter := ofImage.Uid != 0 || ofImage.Mode&(unix.S_IWGRP|unix.S_IWOTH) != 0
	return isRoots && hasOtherWriter, nil
}

// addFiles puts the entries of src into the root of a volume, and waits until the disk has them.
func (s *Store) addFiles(name string, root, src *os.File) error {
	v, err := s.Get(name)
	if err != nil {
		return err
	}
	if hasFiles, err := hasEntries(src); err != nil || !hasFiles {
		return err
	}
	if v.Mounted() {
		return copyDurably(root, src) // Its file system has no place of ours in which to complete the copy first.
	}

	dir := filepath.Join(s.dir, name)
	if err := prepareCopy(dir, src); err != nil {
		return errors.Join(err, os.RemoveAll(filepath.Join(dir, newDir)))
	}
	return moveCopyIn(dir)
}

// prepareCopy makes the readyDir of the volume in dir, whole or not at all.
func prepareCopy(dir string, src *os.File) error {
	partial := filepath.Join(dir, newDir)
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if err := os.Mkdir(partial, 0o700); err != nil {
		return err
	}

	to, err := os.Open(partial)
	if err != nil {
		return err
	}
	defer to.Close()
	if err := copyDurably(to, src); err != nil {
		return err
	}

	if err := os.Rename(partial, filepath.Join(dir, readyDir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// moveCopyIn moves the entries of readyDir to the data of the volume in dir. No path leads through anything that a container could replace.
func moveCopyIn(dir string) error {
	ready, data := filepath.Join(dir, readyDir), filepath.Join(dir, dataDir)
	entries, err := os.ReadDir(ready)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		err := renameUnlessTaken(filepath.Join(ready, entry.Name()), filepath.Join(data, entry.Name()))
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Name(), err)
		}
	}

	if err := atomicfile.SyncDir(data); err != nil {
		return err
	}
	return discardCopy(dir)
}

func renameUnlessTaken(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) {
		// The file system lacks that flag, as NFS does. The kernel answers EEXIST before it asks the file system, so the name was free.
		err = unix.Rename(from, to)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

func discardCopy(dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, readyDir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// FinishPopulate ends a Populate that a crash or an error has cut short, so that the volume has all files of the image or none.
func (s *Store) FinishPopulate(name string) error {
	dir := filepath.Join(s.dir, name)
	if _, err := os.Lstat(filepath.Join(dir, readyDir)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	empty, err := s.Empty(name)
	if err != nil {
		return err
	}
	if empty {
		err = discardCopy(dir)
	} else {
		err = moveCopyIn(dir)
	}
	if err != nil {
		return fmt.Errorf("finish filling volume %s from an image: %w", name, err)
	}
	return nil
}

// hasEntries reads through a handle of its own, so dir can still be listed from its start.
func hasEntries(dir *os.File) (bool, error) {
	own, err := openAt(dir, ".", unix.O_DIRECTORY)
	if err != nil {
		return false, err
	}
	defer own.Close()

	_, err = own.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}
