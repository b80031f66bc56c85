package volumes

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/manager/api"
	"skein/runtime/atomicfile"
)

// Staged is a volume with its data that has no name yet. If the daemon dies, it goes at the next start.
type Staged struct {
	store *Store
	dir   string
	v     Volume
}

// Stage makes a volume of what extract writes: it is given a directory, and makes the data directory in it. The caller calls Discard in the end.
func (s *Store) Stage(want Volume, extract func(dir string) error) (*Staged, error) {
	if err := errors.Join(CheckName(want.Name), api.CheckVolumeOptions(want.Options)); err != nil {
		return nil, err
	}
	want.Created = time.Now().UTC()
	want = want.identified()
	dir, err := s.stagingDir(want)
	if err == nil {
		if err = fill(dir, extracted(extract)); err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("restore volume %s: %w", want.Name, err)
	}
	return &Staged{s, dir, want}, nil
}

// stagingDir makes the directory of a Staged. For a volume that exists it lies within that, which may have a size limit or a disk of its own.
func (s *Store) stagingDir(want Volume) (string, error) {
	if !s.Has(want.Name) {
		return s.prepare(want)
	}
	dir := filepath.Join(s.dir, want.Name, newDir)
	if err := os.RemoveAll(dir); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o700)
}

// Discard deletes the volume unless it was published.
func (st *Staged) Discard() error { return os.RemoveAll(st.dir) }

// PublishOverEmpty is Publish for a name that may be that of an empty volume, which nobody may have mounted. That one keeps its record.
func (st *Staged) PublishOverEmpty() error {
	s := st.store
	v, err := s.Get(st.v.Name)
	if err != nil {
		return st.Publish()
	}
	if err := s.FinishPopulate(v.Name); err != nil { // An image's files must not be added to the restored ones later.
		return err
	}
	if err := unix.Rename(DataIn(st.dir), s.Path(v.Name)); err != nil {
		return fmt.Errorf("restore volume %s: %w", v.Name, err)
	}
	return errors.Join(atomicfile.SyncDir(filepath.Join(s.dir, v.Name)), s.markRestored(v.Name))
}

// Publish gives the volume its name, which must be free.
func (st *Staged) Publish() error {
	s := st.store
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.publish(st.dir, st.v.Name)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("there is a volume %s on this node already: %w", st.v.Name, errdefs.ErrConflict)
	}
	if err != nil {
		return fmt.Errorf("create volume %s: %w", st.v.Name, err)
	}
	s.m[st.v.Name] = st.v
	return nil
}

// Rename makes a volume another one, with the name, labels and identity of to. If to has no identity, it gets a new one. Containers that
// run with it keep its files. If the daemon dies half way, its next start adopts the directory.
func (s *Store) Rename(name string, to Volume) error {
	if err := CheckName(to.Name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old, ok := s.m[name]
	if !ok {
		return fmt.Errorf("get %s: no such volume: %w", name, errdefs.ErrNotFound)
	}
	dir := filepath.Join(s.dir, to.Name)
	if err := unix.Rename(filepath.Join(s.dir, name), dir); err != nil { // replaces an empty directory only
		return fmt.Errorf("rename volume %s to %s: %w", name, to.Name, err)
	}
	delete(s.m, name)
	v := Volume{Name: to.Name, ID: to.ID, Generation: to.Generation, Created: old.Created, Labels: to.Labels, Options: old.Options}.identified()
	s.m[v.Name] = v
	return errors.Join(writeRecord(dir, v), atomicfile.SyncDir(s.dir))
}

// PromoteSpare makes a spare the volume v, whose name must be free. The record is written first, so the volume never appears without its
// identity. If the daemon dies before the rename, its next start adopts the directory as the spare again.
func (s *Store) PromoteSpare(spare string, v Volume) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	v = v.identified()
	dir := filepath.Join(s.dir, spare)
	if err := writeRecord(dir, v); err != nil {
		return fmt.Errorf("volume %s: %w", spare, err)
	}
	if err := s.publish(dir, v.Name); err != nil {
		return fmt.Errorf("rename volume %s to %s: %w", spare, v.Name, err)
	}
	delete(s.m, spare)
	s.m[v.Name] = v
	return nil
}

// Has reports whether there is a volume of a name.
func (s *Store) Has(name string) bool {
	_, err := s.Get(name)
	return err == nil
}

// Dir returns the directory of all volumes. Free space is measured there: in a volume with a size, the kernel reports what is left of that.
func (s *Store) Dir() string { return s.dir }

// Scratch makes a directory on the file system of the volumes. The caller removes it; if the daemon dies, it goes at the next start.
func (s *Store) Scratch() (string, error) { return os.MkdirTemp(s.dir, mark+"scratch-") }
