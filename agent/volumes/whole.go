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

// Stage makes a volume of what extract writes, as for Restore. The caller calls Discard in the end.
func (s *Store) Stage(want Volume, extract func(dir string) error) (*Staged, error) {
	if err := errors.Join(CheckName(want.Name), api.CheckVolumeOptions(want.Options)); err != nil {
		return nil, err
	}
	want.Created = time.Now().UTC()
	want = want.identified()
	dir, err := s.prepare(want)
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

// Discard deletes the volume unless it was published.
func (st *Staged) Discard() error { return os.RemoveAll(st.dir) }

// MoveData is an argument of Store.Restore that takes the data, for a volume of the name that was made meanwhile.
func (st *Staged) MoveData(dir string) error {
	return unix.Rename(filepath.Join(st.dir, dataDir), filepath.Join(dir, dataDir))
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

// Rename makes a volume another one, with the name and labels of to and an identity of its own. Containers that run with it keep its files.
// If the daemon dies half way, its next start adopts the directory.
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
	v := Volume{Name: to.Name, Created: old.Created, Labels: to.Labels, Options: old.Options}.identified()
	s.m[v.Name] = v
	return errors.Join(writeRecord(dir, v), atomicfile.SyncDir(s.dir))
}

// AsideName returns the name under which a volume that is replaced is kept. Further ones of the same second are numbered.
func (s *Store) AsideName(name string, now time.Time) string {
	stamp := now.UTC().Format(".before-20060102-150405")
	for n, suffix := 2, stamp; ; n++ {
		aside := name[:min(len(name), maxName-len(suffix))] + suffix
		if _, err := s.Get(aside); err != nil {
			return aside
		}
		suffix = fmt.Sprintf("%s-%d", stamp, n)
	}
}

// Dir returns the directory of all volumes. Free space is measured there: in a volume with a size, the kernel reports what is left of that.
func (s *Store) Dir() string { return s.dir }

// Scratch makes a directory on the file system of the volumes. The caller removes it; if the daemon dies, it goes at the next start.
func (s *Store) Scratch() (string, error) { return os.MkdirTemp(s.dir, mark+"scratch-") }
