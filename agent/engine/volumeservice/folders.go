package volumeservice

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"skein/agent/volumes"
	"skein/agent/volumes/binds"
	"skein/manager/api/volume"
	"skein/runtime/atomicfile"
	"skein/runtime/errkind"
)

// folderStorage has the writable folders of projects, by their paths. It deletes none, because a folder may be somebody's only checkout.
type folderStorage struct {
	table   *binds.Table
	scratch *volumes.Store
	log     *slog.Logger
}

// IsUnpacked implements tasks.Writes.
func (vs *Service) IsUnpacked(folder string) bool { return vs.cfg.Binds.IsUnpacked(folder) }

// Reload only checks the name: folders are always looked up on the disk.
func (s folderStorage) Reload(name string) error {
	_, err := s.resolve(name)
	return err
}

func (s folderStorage) Has(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

func (s folderStorage) isRecorded(name string) bool { return slices.Contains(s.table.Paths(), name) }

// Get returns no identity for a folder that the table does not have. A look would give it one, and make a stranger's files ours.
func (s folderStorage) Get(name string) (volumes.Volume, error) {
	if !s.Has(name) {
		return volumes.Volume{}, errkind.NotFound("this node has no folder %s", name)
	}
	if !s.isRecorded(name) {
		return volumes.Volume{Name: name}, nil
	}
	b, err := s.table.Look(name)
	return volumes.Volume{Name: name, ID: b.ID, Generation: b.Generation}, err
}

func (s folderStorage) getIdentified(name string) (volumes.Volume, error) {
	v, err := s.Get(name)
	if err == nil && v.ID == "" {
		return v, errkind.NotFound(`%s is no volume of this node, or its disk is not mounted: see "skein volume ls --cluster"`, name)
	}
	return v, err
}

func (s folderStorage) Empty(name string) (bool, error) {
	dir, err := os.OpenFile(name, unix.O_DIRECTORY, 0)
	if errors.Is(err, unix.ENOTDIR) {
		return false, singleFileError(name)
	}
	if err != nil {
		return false, err
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

func singleFileError(name string) error {
	return errkind.Conflict("%s is a single file, and only folders are backed up, restored and moved: put it into a folder, and mount that", name)
}

func (s folderStorage) locate(name string) (volumes.Volume, string, error) {
	dir, err := s.resolve(name)
	if err != nil {
		return volumes.Volume{}, "", err
	}
	if st, err := os.Stat(dir); err == nil && !st.IsDir() {
		return volumes.Volume{}, "", singleFileError(name)
	}
	v, err := s.getIdentified(name)
	return v, dir, err
}

func (s folderStorage) Rename(name string, to volumes.Volume) error {
	s.hideSparesFromGit(filepath.Dir(name))
	return s.PromoteSpare(name, withIdentity(to))
}

func withIdentity(v volumes.Volume) volumes.Volume {
	if v.ID == "" {
		v.ID = rand.Text()
		v.Generation = 1
	}
	return v
}

func (s folderStorage) PromoteSpare(spare string, v volumes.Volume) error {
	if err := s.putAt(spare, v); err != nil {
		return err
	}
	_, err := s.table.Forget(spare)
	return err
}

// putAt makes a directory the folder v, whose path must be free or empty. The identity is recorded first, so the data never appears without
// it. If the daemon dies before the rename, the record is of a path without data, and the directory still has its own.
func (s folderStorage) putAt(dir string, v volumes.Volume) error {
	if empty, _ := s.Empty(v.Name); !empty && s.Has(v.Name) {
		return errkind.Conflict("%s has files on this node already: move them away", v.Name)
	}
	isStaged := !s.isRecorded(dir)
	if err := s.table.Replace(v.Name, v.ID, v.Generation, isStaged || s.table.IsUnpacked(dir)); err != nil {
		return err
	}
	if err := unix.Rename(dir, v.Name); err != nil { // It replaces only an empty directory, and follows no link.
		return fmt.Errorf("rename %s to %s: %w", dir, v.Name, err)
	}
	return atomicfile.SyncDir(filepath.Dir(v.Name))
}

// createEmpty keeps the owner and the mode, because no image sets those of a bind, and the app may not run as root.
func (s folderStorage) createEmpty(v volumes.Volume, former string) error {
	empty, err := s.stage(v, func(dir string) error {
		data := volumes.DataIn(dir)
		if err := os.Mkdir(data, 0o700); err != nil {
			return err
		}
		var st unix.Stat_t
		if unix.Stat(former, &st) != nil { // Nothing was put aside.
			return os.Chmod(data, 0o755)
		}
		return errors.Join(os.Chown(data, int(st.Uid), int(st.Gid)), unix.Chmod(data, st.Mode&0o7777))
	})
	if err != nil {
		return err
	}
	return errors.Join(empty.Publish(), empty.Discard())
}

// giveUp leaves the files where they are, with the generation of a spare.
func (s folderStorage) giveUp(name string) (func() error, error) {
	for _, folder := range append(s.bindsInside(name), name) {
		v, err := s.getIdentified(folder)
		if err != nil {
			return nil, err
		}
		if err := s.table.Stamp(folder, v.ID, 0); err != nil {
			return nil, err
		}
	}
	return func() error { return nil }, nil
}

// checkArrival lets a folder come back to the node on which a move has left it as a spare.
func (s folderStorage) checkArrival(name string) (putAside bool, _ error) {
	if err := s.checkRenamable(name); err != nil || !s.Has(name) {
		return false, err
	}
	if empty, err := s.Empty(name); err != nil || empty {
		return false, err
	}
	v, err := s.Get(name)
	if err != nil {
		return false, err
	}
	if !isSpareCopy(v) {
		return false, foreignFilesError(name)
	}
	return true, nil
}

// stage unpacks beside the folder, so that a rename publishes it.
func (s folderStorage) stage(want volumes.Volume, unpack func(dir string) error) (staged, error) {
	if err := s.checkRenamable(want.Name); err != nil {
		return nil, err
	}
	// A spare that could never be switched in is not worth the transfer.
	if of, _, isSpare := volume.ParseKeptName(want.Name); isSpare {
		if err := s.checkRenamable(of); err != nil {
			return nil, err
		}
	}
	parent := filepath.Dir(want.Name)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return nil, fmt.Errorf("restore folder %s: %w", want.Name, err)
	}
	s.hideSparesFromGit(parent)
	dir, remove, err := s.scratch.ScratchIn(parent)
	if err != nil {
		return nil, fmt.Errorf("restore folder %s: %w", want.Name, err)
	}
	data, err := volumes.Unpack(dir, unpack)
	if err != nil {
		return nil, fmt.Errorf("restore folder %s: %w", want.Name, errors.Join(err, remove()))
	}
	return stagedFolder{storage: s, want: withIdentity(want), data: data, remove: remove}, nil
}

type stagedFolder struct {
	storage folderStorage
	want    volumes.Volume
	data    string
	remove  func() error
}

func (f stagedFolder) Publish() error { return f.storage.putAt(f.data, f.want) }

func (f stagedFolder) PublishOverEmpty() error {
	if empty, err := f.storage.getIdentified(f.want.Name); err == nil {
		return f.storage.putAt(f.data, empty)
	}
	return f.Publish()
}

func (f stagedFolder) Discard() error { return f.remove() }
