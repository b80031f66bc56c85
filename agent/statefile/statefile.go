// Package statefile keeps the small files that a node's state consists of. Each is replaced as a whole, and the version before stays beside it,
// so that a damaged file costs the last change and not all of it.
package statefile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"skein/runtime/atomicfile"
)

// beforeSuffix is added to the name of a file for the version before.
const beforeSuffix = ".before"

// Write replaces the file. When it returns, the new content is on the disk under its name.
func Write(path string, content []byte) error {
	if err := Update(path, content); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// Update is Write for half the price: after a power loss there may be the version before.
func Update(path string, content []byte) error {
	tmp, _, err := atomicfile.Stage(filepath.Dir(path), ".tmp-", bytes.NewReader(content))
	if err != nil {
		return err
	}
	if err := swap(tmp, path); err != nil {
		_ = os.Remove(tmp)
		return err
	}
	keepCopy(path, content)
	return nil
}

// swap gives tmp the name path, and what had it the name of the version before.
func swap(tmp, path string) error {
	switch err := unix.Renameat2(unix.AT_FDCWD, tmp, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE); {
	case err == nil:
		return os.Rename(tmp, path+beforeSuffix)
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.EINVAL): // it is new, or the file system cannot exchange
		return os.Rename(tmp, path)
	default:
		return &os.LinkError{Op: "rename", Old: tmp, New: path, Err: err}
	}
}

// Read gives the file's content to decode; if that fails or the file is missing, the version before. damage says why the newest content was not
// used, nil: it was. err wraps fs.ErrNotExist if there is neither, and is a *NewerError if decode returned one: a file that a newer version of Skein wrote
// is whole. A file without a version before gets a copy as one.
func Read(path string, decode func([]byte) error) (damage, err error) {
	b, err := os.ReadFile(path)
	if err == nil {
		if err = decode(b); err == nil {
			keepCopy(path, b)
			return nil, nil
		}
	}
	if newer := newerAt(path, err); newer != nil {
		return nil, newer
	}
	damage = fmt.Errorf("%s is damaged: %w", path, err)
	if errors.Is(err, fs.ErrNotExist) {
		damage = fmt.Errorf("%s is missing", path)
	}
	before, berr := os.ReadFile(path + beforeSuffix)
	if berr != nil && errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if berr == nil {
		berr = decode(before)
	}
	if newer := newerAt(path+beforeSuffix, berr); newer != nil {
		return nil, newer
	}
	if berr != nil {
		return nil, damage
	}
	return damage, nil
}

// keepCopy makes the version before of a file that has none: a new one, or one of an older release. Of a full disk the next writer will tell.
func keepCopy(path string, content []byte) {
	f, err := os.OpenFile(path+beforeSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	_, err = f.Write(content)
	if errors.Join(err, f.Close()) != nil {
		_ = os.Remove(f.Name())
	}
}

// Remove deletes the file and the version before, that one first: a removal that is cut short leaves the file.
func Remove(path string) error {
	if err := os.Remove(path + beforeSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Remove(path)
}
