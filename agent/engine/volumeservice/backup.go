package volumeservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/moby/moby/api/types/container"

	"skein/agent/volumes"
	"skein/runtime/errkind"
	"skein/runtime/layer"
)

// volumeData is the directory that a backup of a volume consists of: what tar extracts in a volume's directory is its data again.
const volumeData = "_data"

// SaveVolume writes a volume's files as a tar archive in zstd. With pause, containers that have the volume stand still meanwhile, so that the files
// are of one moment, as after a power failure. Sockets are left out.
func (vs *Service) SaveVolume(ctx context.Context, name string, pause bool, w io.Writer) (err error) {
	v, err := vs.cfg.Store.Get(name)
	if err != nil {
		return errkind.NotFound("get %s: no such volume", name)
	}
	if err := ownData(v); err != nil {
		return err
	}
	if pause {
		paused, perr := vs.pauseUsers(ctx, name)
		defer func() {
			for _, id := range paused {
				err = errors.Join(err, vs.cfg.Lifecycle.ContainerUnpause(context.WithoutCancel(ctx), id))
			}
		}()
		if perr != nil {
			return perr
		}
	}
	z, err := zstd.NewWriter(w)
	if err != nil {
		return err
	}
	others := func(path string) bool { return path != volumeData && !strings.HasPrefix(path, volumeData+"/") }
	if err := layer.Pack(ctx, z, filepath.Dir(vs.cfg.Store.Path(name)), others); err != nil {
		return fmt.Errorf("back up volume %s: %w", name, err)
	}
	return z.Close()
}

// ownData refuses a volume with a device or a plugin: its data is not this node's to copy.
func ownData(v volumes.Volume) error {
	if v.Mounted() {
		return errkind.Conflict("volume %s: its data is at %s: copy it there, with the tools for that filesystem", v.Name, cmp.Or(v.Driver, v.Options["device"]))
	}
	return nil
}

// pauseUsers returns the containers that it has paused.
func (vs *Service) pauseUsers(ctx context.Context, volume string) (paused []string, err error) {
	for _, r := range vs.Users(volume) {
		if r.State.Status != container.StateRunning {
			continue
		}
		if err := vs.cfg.Lifecycle.ContainerPause(ctx, r.ID); err != nil {
			return paused, fmt.Errorf("back up volume %s: pause %s: %w", volume, r.Name, err)
		}
		paused = append(paused, r.ID)
	}
	return paused, nil
}
