package volumeservice

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"skein/agent/volumes"
	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/runtime/errkind"
	"skein/runtime/layer"
)

// volumeData is the directory that a backup of a volume consists of: what tar extracts in a volume's directory is its data again.
const volumeData = backup.DataDir

// SaveVolume writes a volume's files as a tar archive in zstd. Sockets are left out. With pause it is SavePaused with the default limit.
func (vs *Service) SaveVolume(ctx context.Context, name string, pause bool, w io.Writer) error {
	if pause {
		return vs.SavePaused(ctx, name, checkup.DefaultPauseLimit, w)
	}
	return vs.save(name, w, func(pack func(context.Context) error) error { return pack(ctx) })
}

// SavePaused is SaveVolume while the containers that have the volume stand still, so that the files are of one moment, as after a power
// failure. They go on at the limit, or when the daemon dies. If they have not stood still to the end it fails, and leaves the archive cut short.
func (vs *Service) SavePaused(ctx context.Context, name string, limit time.Duration, w io.Writer) error {
	return vs.save(name, w, func(pack func(context.Context) error) error {
		return vs.WhilePaused(ctx, []string{name}, limit, "use a faster destination, or raise --pause-limit", pack)
	})
}

// save has around call the function that reads the files. The archive gets its end only if around succeeds.
func (vs *Service) save(name string, w io.Writer, around func(pack func(context.Context) error) error) error {
	_, dir, err := vs.storageOf(name).locate(name)
	if err != nil {
		return err
	}
	if err := writeArchive(w, dir, around); err != nil {
		return fmt.Errorf("back up volume %s: %w", name, err)
	}
	return nil
}

// writeArchive packs dir under the name volumeData.
func writeArchive(w io.Writer, dir string, around func(pack func(context.Context) error) error) error {
	z, err := zstd.NewWriter(w)
	if err != nil {
		return err
	}
	err = around(func(ctx context.Context) error {
		return layer.PackFiles(ctx, z, dir, volumeData)
	})
	if err != nil {
		z.Reset(nil) // waits for a write that is under way: w is not ours after the return
		return err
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
