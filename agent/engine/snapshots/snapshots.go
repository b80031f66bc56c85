// Package snapshots keeps what a container has in the image store: its root filesystem, with the limit of its size, and a snapshot for each mount
// of type image. That snapshot pins the image as it was when the container was created.
package snapshots

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/agent/volumes/quota"
	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/rootfs"
)

const mountInfix = "-mount-"

func mountKey(id string, i int) string { return id + mountInfix + strconv.Itoa(i) }

// Owner returns the id of the container that a snapshot belongs to.
func Owner(key string) string {
	id, _, _ := strings.Cut(key, mountInfix)
	return id
}

// Create makes the snapshots that cannot wait for the container's first start. After an error the caller calls Remove.
func Create(ctx context.Context, s image.Store, r record.Container, img image.Image) error {
	for i, m := range spec.ImageMounts(r.HostConfig) {
		mounted, err := s.Get(ctx, m.Source)
		if cerrdefs.IsNotFound(err) { // on "not found" clients would pull the container's own image
			return errkind.Invalid("mount %s: No such image: %s: pull it first", m.Target, m.Source)
		}
		if err == nil {
			_, err = s.Prepare(ctx, mountKey(r.ID, i), mounted)
		}
		if err != nil {
			return fmt.Errorf("mount %s: %w", m.Target, err)
		}
	}
	size, err := spec.StorageSize(r.HostConfig)
	if err != nil || size == 0 {
		return err
	}
	mounts, err := s.Prepare(ctx, r.ID, img)
	if err != nil {
		return err
	}
	// The parent holds the work directory too, from which overlayfs renames files.
	if err := quota.Set(filepath.Dir(writableDir(mounts[0])), size); err != nil {
		return fmt.Errorf("--storage-opt size: %w", err)
	}
	return nil
}

func writableDir(m runtime.Mount) string {
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "upperdir="); ok {
			return dir
		}
	}
	return m.Source // an image without layers
}

// Remove deletes all snapshots of a container.
func Remove(ctx context.Context, s image.Store, r record.Container) error {
	err := s.RemoveSnapshot(ctx, r.ID)
	for i := range spec.ImageMounts(r.HostConfig) {
		err = errors.Join(err, s.RemoveSnapshot(ctx, mountKey(r.ID, i)))
	}
	return err
}

// Empty deletes the files that a container has written to its root filesystem. Unlike Remove it needs no free space.
func Empty(ctx context.Context, s image.Store, r record.Container) error {
	mounts, err := s.Mounts(ctx, r.ID)
	if cerrdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	dir := writableDir(mounts[0])
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

// Trees are mounts that are attached nowhere, for runtime.Config.
type Trees []int

// Close releases them. A container that has attached them keeps them.
func (t Trees) Close() {
	for _, fd := range t {
		unix.Close(fd)
	}
}

// Open mounts the container's images, in the order of spec.ImageMounts.
func Open(ctx context.Context, s image.Store, r record.Container) (Trees, error) {
	var trees Trees
	for i, m := range spec.ImageMounts(r.HostConfig) {
		fd, err := open(ctx, s, mountKey(r.ID, i), m)
		if err != nil {
			trees.Close()
			return nil, fmt.Errorf("mount image %s on %s: %w", m.Source, m.Target, err)
		}
		trees = append(trees, fd)
	}
	return trees, nil
}

func open(ctx context.Context, s image.Store, key string, m mount.Mount) (int, error) {
	mounts, err := s.Mounts(ctx, key)
	if err != nil {
		return -1, err
	}
	var subpath string
	if m.ImageOptions != nil {
		subpath = m.ImageOptions.Subpath
	}
	fd, err := rootfs.OpenPart(mounts[0], subpath)
	if errors.Is(err, unix.ENOENT) && subpath != "" {
		return -1, errkind.Invalid("cannot access path %s: the image has no subpath %[1]s", subpath)
	}
	return fd, err
}
