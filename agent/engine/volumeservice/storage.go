package volumeservice

import (
	"path/filepath"

	"github.com/moby/sys/mountinfo"

	"skein/agent/volumes"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// storage is where the data of a name lives. Backups, restores, switches and moves reach data only through it, so they treat volumes and
// project folders alike. Methods without a comment are those of volumes.Store.
type storage interface {
	Reload(name string) error
	Get(name string) (volumes.Volume, error)
	Has(name string) bool
	Empty(name string) (bool, error)
	Rename(name string, to volumes.Volume) error
	PromoteSpare(spare string, v volumes.Volume) error

	// locate returns the record of data that this node may copy, and the directory with its files.
	locate(name string) (_ volumes.Volume, dir string, _ error)
	// checkRenamable refuses data that cannot be put aside, and checkMovable data that cannot leave the node. Neither looks at containers.
	checkRenamable(name string) error
	checkMovable(name string) error
	// stage is volumes.Store.Stage.
	stage(want volumes.Volume, unpack func(dir string) error) (staged, error)
	// createEmpty makes v in the place of the data that is now called former.
	createEmpty(v volumes.Volume, former string) error
	// giveUp disposes of a copy because the real one is on another node. The caller calls finish, which may take long and needs no lock.
	giveUp(name string) (finish func() error, _ error)
	// checkArrival refuses to receive a name from another node, or says whether what is here has to be put aside for it.
	checkArrival(name string) (putAside bool, _ error)
}

// staged is whole data that has no name yet; see volumes.Staged.
type staged interface {
	Publish() error
	PublishOverEmpty() error
	Discard() error
}

// isFolder reports whether a name is a path of the node. Only the managers know whether that belongs to a project.
func isFolder(name string) bool { return filepath.IsAbs(name) }

func (vs *Service) storageOf(name string) storage {
	if isFolder(name) {
		return vs.folders()
	}
	return volumeStorage{vs.cfg.Store}
}

func (vs *Service) folders() folderStorage {
	return folderStorage{table: vs.cfg.Binds, scratch: vs.cfg.Store, log: vs.cfg.Logger}
}

// DiskOf returns where to measure the free space for writing into a staging directory, and how much of it a manager needs.
func (vs *Service) DiskOf(staging string) (dir string, reserve int64) {
	store := vs.cfg.Store.Dir()
	if isWithin(staging, store) || subtreeAt(staging).isOnDiskOf(subtreeAt(store)) {
		return store, vs.cfg.Reserve
	}
	return filepath.Dir(staging), 0
}

// volumeStorage has the named and the anonymous volumes.
type volumeStorage struct{ *volumes.Store }

func (s volumeStorage) locate(name string) (volumes.Volume, string, error) {
	v, err := s.Get(name)
	if err != nil {
		return v, "", errkind.NotFound("get %s: no such volume", name)
	}
	return v, s.Path(name), ownData(v)
}

func (s volumeStorage) checkRenamable(name string) error {
	_, data, err := s.locate(name)
	if err != nil {
		return err
	}
	dir := filepath.Dir(data)
	if isMountPoint, _ := mountinfo.Mounted(dir); isMountPoint { // If that is unknown, the rename finds out.
		return errkind.Conflict("volume %s cannot be put aside, because %s is a mount point: restore under another name", name, dir)
	}
	return nil
}

func (s volumeStorage) checkMovable(name string) error {
	_, _, err := s.locate(name)
	return err
}

func (s volumeStorage) stage(want volumes.Volume, unpack func(dir string) error) (staged, error) {
	return s.Stage(want, unpack)
}

// createEmpty takes nothing from the former data: the first container fills a volume from its image, owner and mode included.
func (s volumeStorage) createEmpty(v volumes.Volume, _ string) error {
	_, _, err := s.Create(v)
	return err
}

func (s volumeStorage) giveUp(name string) (func() error, error) { return s.Remove(name) }

func (s volumeStorage) checkArrival(name string) (bool, error) {
	if s.Has(name) {
		return false, errkind.Conflict("there is a volume %s on this node already: remove it, if it is not needed, with \"docker volume rm %s\"", name, shellquote.Word(name))
	}
	return false, nil
}
