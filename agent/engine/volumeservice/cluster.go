package volumeservice

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// standsIn reports whether a volume only binds a cluster volume; see agent/volumes/csinode.
func standsIn(v volumes.Volume) bool { return v.Labels[volume.LabelCluster] != "" && v.Mounted() }

// ReleaseStandIn unmounts the stand-in of a cluster volume, unless a container runs with it. It goes if no container may still start.
func (vs *Service) ReleaseStandIn(name string) error {
	defer vs.filling.lock(named(name))()
	if v, err := vs.cfg.Store.Get(name); err != nil || !standsIn(v) {
		return nil
	}
	if slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool { return c.Mounts(name) }) {
		return errkind.Conflict("a container still runs with the volume")
	}
	vs.use.Lock()
	defer vs.use.Unlock()
	mayStart := func(r record.Container) bool { return r.State.Status != container.StateExited }
	if err := vs.cfg.Store.Unmount(name); err != nil || slices.ContainsFunc(vs.Users(name), mayStart) {
		return err
	}
	remove, err := vs.cfg.Store.Remove(name)
	if err != nil {
		return err
	}
	return remove()
}

// dropLostAndFound makes a new file system empty, so that it is filled from the image: initdb refuses it otherwise. fsck makes the directory
// again when it needs one.
func (vs *Service) dropLostAndFound(name string) error {
	if v, err := vs.cfg.Store.Get(name); err != nil || !standsIn(v) {
		return err
	}
	dir, err := os.Open(vs.cfg.Store.Path(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	if names, _ := dir.Readdirnames(2); !slices.Equal(names, []string{"lost+found"}) { // what cannot be read is not new
		return nil
	}
	if err := os.Remove(filepath.Join(dir.Name(), "lost+found")); err != nil && !errors.Is(err, fs.ErrExist) { // which says that it has files
		return err
	}
	return nil
}
