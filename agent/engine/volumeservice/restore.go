package volumeservice

import (
	"context"
	"io"
	"slices"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/runtime/errkind"
)

// RestoreVolume fills a volume, which is made if it is not there, with what SaveVolume wrote. It must be empty, and no container may run with it.
func (vs *Service) RestoreVolume(ctx context.Context, name string, r io.Reader) error {
	v, _, err := vs.cfg.Store.Create(volumes.Volume{Name: name})
	if err != nil {
		return err
	}
	if err := ownData(v); err != nil {
		return err
	}
	defer vs.filling.lock([]record.Volume{{Name: name}})()
	empty, err := vs.cfg.Store.Empty(name)
	if err != nil {
		return err
	}
	if !empty || slices.ContainsFunc(vs.cfg.Containers.All(), func(c *containers.Entry) bool { return c.Mounts(name) }) {
		return errkind.Conflict("restore volume %s: it is not empty, or a container runs with it: restore into a new volume", name)
	}
	return vs.cfg.Store.Restore(name, func(dir string) error { return extract(ctx, dir, r) })
}
