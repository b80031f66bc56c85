package volumeservice

import (
	"os"
	"slices"

	"skein/agent/engine/containers"
	"skein/runtime/errkind"
)

// OpenVolume opens the directory with a volume's files. It mounts nothing. The caller closes it.
func (vs *Service) OpenVolume(name string) (*os.Root, error) {
	v, err := vs.cfg.Store.Get(name)
	if err != nil {
		return nil, errkind.NotFound("get %s: no such volume", name)
	}
	if v.Mounted() && !slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool { return c.Mounts(name) }) {
		return nil, errkind.Conflict("volume %s is mounted only while a container runs with it: start one", name)
	}
	return os.OpenRoot(vs.cfg.Store.Path(name))
}
