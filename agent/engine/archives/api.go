package archives

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/accounts"
	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// mountOver finds a mount of the container that holds the path.
func (ar *Service) mountOver(r record.Container, name string) (string, bool) {
	for _, m := range ar.cfg.Inspector.MountPoints(r) {
		if m.Type != mount.TypeTmpfs && isWithin(name, m.Destination) {
			return m.Destination, true
		}
	}
	return "", false
}

// ArchiveStat describes a path of a container.
func (ar *Service) ArchiveStat(ctx context.Context, ref, name string) (st container.PathStat, err error) {
	err = ar.withRoot(ctx, ref, name, func(root *os.File, r record.Container) error {
		st, err = files.Stat(root, r.ID, name)
		return err
	})
	return st, err
}

// ArchiveGet writes a path of a container as a tar stream.
func (ar *Service) ArchiveGet(ctx context.Context, ref, name string, begin func(container.PathStat) (io.Writer, error)) error {
	return ar.withRoot(ctx, ref, name, func(root *os.File, r record.Container) error {
		return files.Pack(ctx, root, ar.idMaps(r), r.ID, name, begin)
	})
}

// ArchivePut extracts a tar stream into a directory of a container.
func (ar *Service) ArchivePut(ctx context.Context, ref, name string, o dockerapi.ArchiveOptions, r io.Reader) error {
	var target record.Container
	err := ar.withRoot(ctx, ref, name, func(root *os.File, rec record.Container) error {
		target = rec
		if rec.HostConfig.ReadonlyRootfs {
			if _, onMount := ar.mountOver(rec, name); !onMount {
				return errkind.Denied("container rootfs is marked read-only")
			}
		}
		opts := files.UnpackOptions{ContainerID: rec.ID, NoOverwriteDirNonDir: o.NoOverwriteDirNonDir, IDs: ar.idMaps(rec)}
		if o.CopyUIDGID && rec.Config.User != "" { // else the archive's owners hold: Compose sets those of secrets so
			opts.Owner = func() (uid, gid int, err error) { return ar.owner(ctx, rec) }
		}
		return files.Unpack(ctx, root, name, opts, r)
	})

	ar.cfg.Volumes.ReportFirstFiles(ctx, target) // A copy that has failed may have left files too.
	return err
}

// owner is the container's user, to whom copied files are given when that is asked for.
func (ar *Service) owner(ctx context.Context, r record.Container) (uid, gid int, err error) {
	mounts, err := files.RootMounts(ctx, ar.cfg.Images, r)
	if err != nil {
		return 0, 0, err
	}
	u, _, err := accounts.Resolve(mounts, r.Config.User, nil)
	return int(u.UID), int(u.GID), err
}

// ContainerExport writes the container's root filesystem as a tar stream, without what is mounted in it.
func (ar *Service) ContainerExport(ctx context.Context, ref string, begin func() io.Writer) error {
	return ar.withRoot(ctx, ref, "", func(root *os.File, r record.Container) error {
		return files.Export(ctx, root, ar.idMaps(r), begin)
	})
}

// ContainerChanges lists what the container changed of its image, by path.
func (ar *Service) ContainerChanges(ctx context.Context, ref string, emit func(container.FilesystemChange) error) error {
	c, err := ar.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	r := c.Record()
	mounts, err := ar.layers(ctx, r)
	if err != nil {
		return err
	}
	layers, err := files.OpenLayers(mounts)
	if err != nil {
		return fmt.Errorf("container %s: %w", r.Name, err)
	}
	defer layers.Close()
	return layers.Changes(ctx, emit)
}
