package volumes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
)

// Tracked reports whether the cluster keeps track of a volume. It has no record of anonymous ones, nor of those on other storage.
func (v Volume) Tracked() bool { return !v.Anonymous && !v.Mounted() }

// identified gives a volume that the cluster keeps track of an identity, if it has none.
func (v Volume) identified() Volume {
	if v.ID == "" && v.Tracked() {
		v.ID, v.Generation = rand.Text(), 1
	}
	return v
}

// identify stores an identity with a volume that has come without one: from an earlier release, from Docker, or on a disk that was
// mounted late. If that fails the volume stays usable, and the next Reload or Rescan tries again. The caller has the lock.
func (s *Store) identify(name string) error {
	found := s.m[name]
	v := found.identified()
	if v.ID == found.ID {
		return nil
	}

	if err := writeRecord(filepath.Join(s.dir, name), v); err != nil {
		return fmt.Errorf("store the identity of volume %s: %w", name, err)
	}
	s.m[name] = v
	return nil
}

// identifyAll calls identify for each volume. The caller has the lock.
func (s *Store) identifyAll() {
	for name := range s.m {
		if err := s.identify(name); err != nil {
			s.log.Warn("the cluster cannot keep track of a volume yet", "volume", name, "err", err)
		}
	}
}

// Stamp stores another identity with a volume's data.
func (s *Store) Stamp(name, id string, generation uint64) error {
	_, err := s.update(name, func(v Volume) Volume {
		v.ID, v.Generation = id, generation
		v.Restored = false
		return v
	})
	return err
}

// markRestored notes that a volume was filled from an archive.
func (s *Store) markRestored(name string) error {
	_, err := s.update(name, func(v Volume) Volume {
		v.Restored = true
		return v
	})
	return err
}

func (s *Store) update(name string, identity func(Volume) Volume) (Volume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, ok := s.m[name]
	if !ok {
		return old, fmt.Errorf("get %s: no such volume: %w", name, errdefs.ErrNotFound)
	}
	v := identity(old)
	if v.ID == old.ID && v.Generation == old.Generation && v.Restored == old.Restored {
		return v, nil
	}
	if err := writeRecord(filepath.Join(s.dir, name), v); err != nil {
		return old, fmt.Errorf("volume %s: %w", name, err)
	}
	s.m[name] = v
	return v, nil
}

// Reload makes the store agree with the disk about one name: a directory may have been put there, and a file system be mounted or gone.
func (s *Store) Reload(name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m[name].Mounted() { // a file server that hangs must not hold the lock
		return nil
	}
	if _, err := os.Stat(s.Path(name)); errors.Is(err, fs.ErrNotExist) {
		delete(s.m, name)
		return nil
	}
	v, err := readRecord(filepath.Join(s.dir, name))
	if err != nil || v.Name != name {
		v, err = s.adopt(name, v, err)
	}
	if err != nil {
		return err
	}

	s.m[name] = v
	return s.identify(name)
}

// Rescan finds the volumes that have come to the disk with their record.
func (s *Store) Rescan() {
	list, _ := os.ReadDir(s.dir) // none then
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range list {
		if _, known := s.m[d.Name()]; known || strings.HasPrefix(d.Name(), mark) {
			continue
		}
		if v, err := readRecord(filepath.Join(s.dir, d.Name())); err == nil && v.Name == d.Name() {
			s.m[v.Name] = v
		}
	}
	s.identifyAll()
}
