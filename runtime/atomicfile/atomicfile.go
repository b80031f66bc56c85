// Package atomicfile replaces files in one step: a reader finds the old content or the new, never a part. It imports nothing of Skein, so that every
// part may use it.
package atomicfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Write replaces the file, with mode 0600. When it returns, content and name are on the disk. A crash may leave a file ".NAME-*" beside it.
func Write(path string, content []byte) error {
	tmp, _, err := Stage(filepath.Dir(path), "."+filepath.Base(path)+"-", bytes.NewReader(content))
	if err != nil {
		return err
	}
	return Commit(tmp, path)
}

// Stage writes a new file in dir, with mode 0600 and a name that begins with prefix, and syncs it. It returns the path and the size in bytes.
// After an error no file is left.
func Stage(dir, prefix string, content io.Reader) (string, int64, error) {
	f, err := os.CreateTemp(dir, prefix+"*")
	if err != nil {
		return "", 0, err
	}
	size, err := io.Copy(f, content)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return "", 0, err
	}
	return f.Name(), size, nil
}

// Commit renames a staged file to path and syncs the directory. If it cannot rename the file, it removes it.
func Commit(staged, path string) error {
	if err := os.Rename(staged, path); err != nil {
		_ = os.Remove(staged)
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// WriteVolatile replaces the file without waiting for the disk: for state that means nothing after a reboot. A path has one writer at a time.
func WriteVolatile(path string, content []byte, mode fs.FileMode) error {
	tmp := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	err := os.WriteFile(tmp, content, mode)
	if err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		_ = os.Remove(tmp)
	}
	return err
}

// SyncDir writes the names in dir to the disk.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // it refuses to sync a directory
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
