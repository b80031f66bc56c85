// Package snapshots keeps what a container has in the image store: its root filesystem, with the limit of its size, and a snapshot for each mount
// of type image. That snapshot pins the image as it was when the container was created.
package snapshots

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/runtime-spec/specs-go"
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

// Uses reports whether a container runs or mounts the image with an ID.
func Uses(ctx context.Context, s image.Store, r record.Container, id digest.Digest) bool {
	if r.Image == id.String() {
		return true
	}

	for _, m := range spec.ImageMounts(r.HostConfig) {
		if mounted, err := s.Get(ctx, m.Source); err == nil && mounted.ID == id {
			return true
		}
	}
	return false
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

// Open mounts the container's images, in the order of spec.ImageMounts. Those of all that lie within an image get their mount points
// here, since it is read-only afterwards.
func Open(ctx context.Context, s image.Store, r record.Container, all ...specs.Mount) (Trees, error) {
	images := spec.ImageMounts(r.HostConfig)
	order := make([]int, len(images))
	for i := range order {
		order[i] = i
	}
	// An image within another comes first: only its tree tells whether it needs a file or a directory.
	slices.SortFunc(order, func(a, b int) int { return len(path.Clean(images[b].Target)) - len(path.Clean(images[a].Target)) })

	trees := slices.Repeat(Trees{-1}, len(images))
	for _, i := range order {
		m := images[i]
		points, err := mountPointsIn(m.Target, all, trees)
		if err == nil {
			trees[i], err = open(ctx, s, mountKey(r.ID, i), m, points)
		}
		for _, p := range points {
			unix.Close(p.Like)
		}
		if err != nil {
			trees.Close()
			return nil, fmt.Errorf("mount image %s on %s: %w", m.Source, m.Target, err)
		}
	}
	return trees, nil
}

// mountPointsIn returns the mounts below a target. The caller closes their descriptors, also after an error.
func mountPointsIn(target string, all []specs.Mount, trees Trees) (points []rootfs.MountPoint, _ error) {
	for _, m := range all {
		name, isBelow := strings.CutPrefix(path.Clean(m.Destination), path.Clean(target)+"/")
		if !isBelow {
			continue
		}

		like, err := openSource(m, trees)
		if err != nil {
			return points, fmt.Errorf("open the source of %s: %w", m.Destination, err)
		}
		points = append(points, rootfs.MountPoint{Name: name, Like: like})
	}
	return points, nil
}

// openSource returns a descriptor of what a mount shows, or of any directory for a new filesystem.
func openSource(m specs.Mount, trees Trees) (int, error) {
	for i, tree := range trees {
		if m.Source == runtime.TreePath+strconv.Itoa(i) {
			return unix.FcntlInt(uintptr(tree), unix.F_DUPFD_CLOEXEC, 0)
		}
	}

	source := "/"
	if m.Type == "bind" {
		source = m.Source
	}
	return unix.Open(source, unix.O_PATH|unix.O_CLOEXEC, 0)
}

func open(ctx context.Context, s image.Store, key string, m mount.Mount, points []rootfs.MountPoint) (int, error) {
	mounts, err := s.Mounts(ctx, key)
	if err != nil {
		return -1, err
	}
	var subpath string
	if m.ImageOptions != nil {
		subpath = m.ImageOptions.Subpath
	}
	fd, err := rootfs.OpenPart(mounts[0], subpath, points...)
	if errors.Is(err, unix.ENOENT) && subpath != "" {
		return -1, errkind.Invalid("cannot access path %s: the image has no subpath %[1]s", subpath)
	}
	return fd, err
}
