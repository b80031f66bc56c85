package secretfiles

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/runtime/rootfs"
)

// replacement is a new file that a container has, and that has yet to take the name of the old one.
type replacement struct {
	name, fresh string
	covers      bool // the old file is still mounted, below it
}

// Replace brings the files of a running task, the same list as for Write, up to date. No file is written over: a new one is mounted in its
// place, and who has the old one open reads it to its end.
//
// Then notify gets the indexes of the files that changed, if any did. Until it has succeeded they count as old, so after an error or a crash
// the next call notifies again.
func (s *Store) Replace(task string, pid int, files []File, notify func(changed []int) error) error {
	var changed []int
	var done []replacement
	var errs []error
	for i, f := range files {
		if r, err := replace(filepath.Join(s.dir, task, strconv.Itoa(i)), pid, f); err != nil {
			errs = append(errs, err)
		} else if r != nil {
			changed, done = append(changed, i), append(done, *r)
		}
	}
	if len(changed) > 0 {
		if err := notify(changed); err != nil {
			return err
		}
	}
	for _, r := range done {
		if r.covers {
			errs = append(errs, unix.Renameat2(unix.AT_FDCWD, r.fresh, unix.AT_FDCWD, r.name, unix.RENAME_EXCHANGE))
		} else {
			errs = append(errs, os.Rename(r.fresh, r.name))
		}
		errs = append(errs, os.Remove(r.name+unfinished))
	}
	return errors.Join(errs...)
}

// unfinished ends the name of an empty file that says that the container may have another file than the one of that name.
const unfinished = "-unfinished"

// replace returns nil if the file is up to date.
func replace(name string, pid int, f File) (*replacement, error) {
	content, err := f.Content()
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(name + unfinished); err != nil {
		if old, err := os.ReadFile(name); err != nil || bytes.Equal(old, content) {
			return nil, err
		}
	}
	r := &replacement{name: name, fresh: name + "." + rand.Text()}
	ours := versionsOf(name)
	if err = errors.Join(os.WriteFile(name+unfinished, nil, 0o600), write(r.fresh, content, f)); err == nil {
		r.covers, err = rootfs.ReplaceFile(pid, r.fresh, f.Target, func(found fs.FileInfo) bool {
			return slices.ContainsFunc(ours, func(our fs.FileInfo) bool { return os.SameFile(our, found) })
		})
	}
	if err != nil {
		_ = os.Remove(r.fresh) // else it goes with the task
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	return r, nil
}

// versionsOf returns the files that a container may have in the place of one.
func versionsOf(name string) (files []fs.FileInfo) {
	others, _ := filepath.Glob(name + ".*")
	for _, path := range append(others, name) {
		if info, err := os.Stat(path); err == nil {
			files = append(files, info)
		}
	}
	return files
}
