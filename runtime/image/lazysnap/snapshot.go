package lazysnap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// infoFile describes a snapshot to the next process. A directory without it is garbage.
const infoFile = "info.json"

// snapshot is a directory laid out as those of the overlay snapshotter.
type snapshot struct {
	info  snapshots.Info
	dir   string // once it is recorded, a link to its new place
	timer *time.Timer

	mu    sync.Mutex
	tried bool // the databases may have it
	done  bool // recorded or discarded
}

func newSnapshot(in, key, parent string, opts []snapshots.Opt) (*snapshot, error) {
	s := &snapshot{info: snapshots.Info{Kind: snapshots.KindActive, Name: key, Parent: parent}}
	for _, opt := range opts {
		if err := opt(&s.info); err != nil {
			return nil, err
		}
	}
	info, err := json.Marshal(s.info)
	if err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp(in, ""); err != nil {
		return nil, err
	}
	if err = errors.Join(os.Mkdir(s.path("fs"), 0o755), os.Mkdir(s.path("work"), 0o711)); err == nil {
		err = os.WriteFile(s.path(infoFile), info, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	return s, nil
}

func (s *snapshot) path(name string) string { return filepath.Join(s.dir, name) }

// mountLike returns the snapshot's mount, given that of another one with the same parent.
func (s *snapshot) mountLike(m mount.Mount) mount.Mount {
	m.Options = slices.Clone(m.Options)
	for i, o := range m.Options {
		if key, dir, _ := strings.Cut(o, "="); key == "upperdir" || key == "workdir" {
			m.Options[i] = key + "=" + s.path(filepath.Base(dir))
		}
	}
	return m
}

// discard makes the directory garbage, and reports whether the databases know nothing of it.
func (s *snapshot) discard() (unknown bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.Remove(s.path(infoFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	s.done = true
	return !s.tried, nil
}

// record has the snapshotter make an empty snapshot, and puts this one in its place. It can be repeated after a crash at any step.
func (s *snapshot) record(ctx context.Context, in snapshots.Snapshotter) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return nil
	}
	s.tried = true
	mounts, err := in.Prepare(ctx, s.info.Name, s.info.Parent, snapshots.WithLabels(s.info.Labels))
	if errdefs.IsAlreadyExists(err) {
		mounts, err = in.Mounts(ctx, s.info.Name)
	}
	if err != nil {
		return err
	}
	work := workDir(mounts[0])
	// Overlayfs makes this directory: an earlier version of Skein has started the container anew meanwhile.
	if _, err := os.Lstat(filepath.Join(work, "work")); err == nil || work == "" {
		return fmt.Errorf("another snapshot has the key %s: %w", s.info.Name, errdefs.ErrAlreadyExists)
	}
	err = moveAndLink(s.dir, filepath.Dir(work))
	s.done = err == nil
	return err
}

func workDir(m mount.Mount) string {
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "workdir="); ok {
			return dir
		}
	}
	return ""
}

// moveAndLink replaces the directory to by from, and leaves a link. The path from is valid at every moment, since a start may be about to
// mount it. An overlay that is mounted does not notice.
func moveAndLink(from, to string) error {
	spare := from + ".link"
	if err := errors.Join(os.RemoveAll(spare), os.Symlink(to, spare)); err != nil {
		return err
	}
	defer os.RemoveAll(spare) // or the next Open does
	for _, other := range []string{spare, from} {
		if err := unix.Renameat2(unix.AT_FDCWD, other, unix.AT_FDCWD, to, unix.RENAME_EXCHANGE); err != nil {
			return &os.LinkError{Op: "exchange", Old: other, New: to, Err: err}
		}
	}
	return nil
}

// recordLeftovers empties dir: it records the snapshots in it, whose containers may still run, and deletes the rest.
func recordLeftovers(ctx context.Context, in snapshots.Snapshotter, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		s := &snapshot{dir: filepath.Join(dir, e.Name())}
		info, err := os.ReadFile(s.path(infoFile))
		if e.IsDir() && err == nil && json.Unmarshal(info, &s.info) == nil && s.info.Name != "" && s.info.Parent != "" {
			if err := s.record(ctx, in); err != nil && !errdefs.IsNotFound(err) && !errdefs.IsAlreadyExists(err) {
				return fmt.Errorf("record snapshot %s: %w", s.info.Name, err)
			}
		}
		_ = os.RemoveAll(s.dir) // a file that a container made immutable must not keep the daemon from starting
	}
	return nil
}
