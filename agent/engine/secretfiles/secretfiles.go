// Package secretfiles keeps the secrets and configs of tasks as files in memory, in a directory of each task. Containers have them bound,
// read-only.
//
// They are never on a disk: where the directory is on one, a tmpfs is mounted for all tasks, and unmounted with the last. The package knows
// neither containers nor where contents come from.
package secretfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// defaultMode is that of files whose spec names none.
const defaultMode = 0o444

// File is what a task wants of one secret or config.
type File struct {
	Name     string // "secret pw", for errors
	Target   string // absolute, in the container
	UID, GID string // numeric; empty: 0
	Mode     fs.FileMode
	Content  func() ([]byte, error)
}

// Store is a node's secrets and configs. Its methods are safe for concurrent use.
type Store struct {
	dir string
	mu  sync.Mutex // held while the memory is mounted and unmounted
}

// New returns a store below a directory, which need not exist yet.
func New(dir string) *Store { return &Store{dir: dir} }

// Write writes a task's files. After an error some may be there: the caller removes them.
func (s *Store) Write(task string, files []File) ([]record.File, error) {
	if len(files) == 0 {
		return nil, nil
	}
	dir, err := s.makeDir(task)
	if err != nil {
		return nil, err
	}
	var out []record.File
	for i, f := range files {
		content, err := f.Content()
		if err != nil {
			return nil, err
		}
		source := filepath.Join(dir, strconv.Itoa(i))
		if err := write(source, content, f); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		out = append(out, record.File{Source: source, Target: f.Target})
	}
	return out, nil
}

// write writes a file anew; nobody sees it half or with other rights.
func write(path string, content []byte, w File) error {
	uid, err := ownerID(w.UID)
	if err != nil {
		return err
	}
	gid, err := ownerID(w.GID)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	mode := w.Mode.Perm()
	if w.Mode == 0 {
		mode = defaultMode
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Chown(uid, gid), f.Chmod(mode), f.Close())
}

func ownerID(s string) (int, error) {
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || n == 1<<32-1 {
		return 0, errkind.Invalid("owner %q is not a numeric id", s)
	}
	return int(n), nil
}

// makeDir makes the directory of a task's files, in memory.
func (s *Store) makeDir(task string) (string, error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return "", fmt.Errorf("directory of secrets: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var st unix.Statfs_t
	if err := unix.Statfs(s.dir, &st); err != nil {
		return "", fmt.Errorf("directory of secrets %s: %w", s.dir, err)
	}
	if st.Type != unix.TMPFS_MAGIC && st.Type != unix.RAMFS_MAGIC {
		if err := unix.Mount("skein", s.dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=0700"); err != nil {
			return "", fmt.Errorf("mount memory for secrets on %s: %w", s.dir, err)
		}
	}
	dir := filepath.Join(s.dir, task)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("directory of secrets: %w", err)
	}
	return dir, nil
}

// Remove removes the secrets and configs of a task, and the memory they were in with the last. An empty task has none.
func (s *Store) Remove(task string) error {
	if task == "" {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.RemoveAll(filepath.Join(s.dir, task)); err != nil {
		return err
	}
	if left, err := os.ReadDir(s.dir); err != nil || len(left) > 0 {
		return nil
	}
	if err := unix.Unmount(s.dir, 0); err != nil && !errors.Is(err, unix.EINVAL) { // not a mount: /run itself is in memory
		return fmt.Errorf("unmount memory for secrets %s: %w", s.dir, err)
	}
	if err := os.Remove(s.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// RemoveOrphans removes the files of tasks that are gone.
func (s *Store) RemoveOrphans(exists func(task string) bool) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	var errs []error
	for _, d := range entries {
		if !exists(d.Name()) {
			errs = append(errs, s.Remove(d.Name()))
		}
	}
	return errors.Join(errs...)
}
