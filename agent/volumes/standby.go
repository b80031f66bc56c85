package volumes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"skein/manager/api"
	"skein/runtime/atomicfile"
)

// standbyDir has the copies of other nodes' volumes. They are laid out as volumes, so that a rename makes one a volume.
const standbyDir = ".standby"

// Standbys is the directory that has each standby copy under its volume's name.
func (s *Store) Standbys() string { return filepath.Join(s.dir, standbyDir) }

// DataIn returns where the files are in the directory of a volume or a standby copy.
func DataIn(dir string) string { return filepath.Join(dir, dataDir) }

// MakeStandby makes an empty standby copy, unless there is one.
func (s *Store) MakeStandby(v Volume) error {
	dir := filepath.Join(s.Standbys(), v.Name)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(CheckName(v.Name), api.CheckVolumeOptions(v.Options), os.MkdirAll(s.Standbys(), 0o700)); err != nil {
		return err
	}
	tmp, err := s.prepare(v)
	if err != nil {
		return fmt.Errorf("make a standby copy of %s: %w", v.Name, err)
	}
	return errors.Join(os.Rename(tmp, dir), os.RemoveAll(tmp))
}

// RemoveStandby deletes a standby copy, if there is one. No part of it is ever found under its name.
func (s *Store) RemoveStandby(name string) error {
	rest := filepath.Join(s.dir, mark+"removed-"+rand.Text())
	if err := os.Rename(filepath.Join(s.Standbys(), name), rest); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := atomicfile.SyncDir(s.Standbys()); err != nil {
		return err
	}
	return os.RemoveAll(rest)
}

// PromoteStandby makes a standby copy the volume v, whose name must be free.
func (s *Store) PromoteStandby(v Volume) error { return s.publishStandby(v.Name, v) }

// KeepStandby makes the standby copy of a name the volume spare, with an identity of its own.
func (s *Store) KeepStandby(name string, spare Volume) error {
	return s.publishStandby(name, spare.identified())
}

func (s *Store) publishStandby(name string, v Volume) error {
	dir := filepath.Join(s.Standbys(), name)
	v.Created = time.Now().UTC()
	if err := writeRecord(dir, v); err != nil {
		return fmt.Errorf("create volume %s: %w", v.Name, err)
	}
	return (&Staged{s, dir, v}).Publish()
}
