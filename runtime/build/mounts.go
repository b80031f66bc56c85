package build

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/snapshot"
	"golang.org/x/sys/unix"

	"skein/runtime/handle"
	"skein/runtime/rootfs"
)

// mounter mounts what a step needs in this process's mount namespace, and undoes it in reverse.
type mounter struct {
	ctx  context.Context
	undo []func()
}

func (m *mounter) onRelease(f func()) { m.undo = append(m.undo, f) }

func (m *mounter) release() {
	for _, f := range slices.Backward(m.undo) {
		f()
	}
	m.undo = nil
}

// root mounts a step's root filesystem and returns where.
func (m *mounter) root(r executor.Mount) (string, error) {
	ms, err := m.mounts(r)
	if err != nil {
		return "", fmt.Errorf("mount the root filesystem: %w", err)
	}
	for _, layers := range ms {
		if err := rootfs.CheckUpper(layers.Options); err != nil {
			return "", err
		}
	}

	dir, err := m.place(ms)
	if err != nil {
		return "", fmt.Errorf("mount the root filesystem: %w", err)
	}
	return dir, nil
}

// mounts asks BuildKit for the mounts behind src.
func (m *mounter) mounts(src executor.Mount) ([]mount.Mount, error) {
	if src.Src == nil {
		return nil, fmt.Errorf("has no source")
	}
	ref, err := src.Src.Mount(m.ctx, src.Readonly)
	if err != nil {
		return nil, err
	}
	ms, release, err := ref.Mount()
	if err != nil {
		return nil, err
	}
	if release != nil {
		m.onRelease(func() { _ = release() }) // BuildKit logs what stays mounted
	}
	return ms, nil
}

// place mounts ms at a directory of its own. One writable bind needs none: its source is the place.
func (m *mounter) place(ms []mount.Mount) (string, error) {
	local := snapshot.LocalMounterWithMounts(ms)
	dir, err := local.Mount()
	if err != nil {
		return "", err
	}
	m.onRelease(func() { _ = local.Unmount() })
	return dir, nil
}

// mount turns one of BuildKit's mounts into those of a step.
func (m *mounter) mount(src executor.Mount) ([]Mount, error) {
	ms, err := m.mounts(src)
	if err != nil {
		return nil, err
	}
	target := path.Join("/", src.Dest)
	if len(ms) == 1 && ms[0].Type == "tmpfs" {
		return []Mount{{Target: target, Type: "tmpfs", Options: ms[0].Options, ReadOnly: src.Readonly || ms[0].ReadOnly()}}, nil
	}
	var from string
	if len(ms) == 1 && isBind(ms[0]) {
		from = ms[0].Source
		src.Readonly = src.Readonly || ms[0].ReadOnly()
	} else if from, err = m.place(ms); err != nil {
		return nil, err
	}
	if path.Join("/", src.Selector) != "/" {
		if from, err = m.below(from, src.Selector); err != nil {
			return nil, err
		}
	}
	out := Mount{Target: target, Type: "bind", Source: from, ReadOnly: src.Readonly}
	if len(ms) == 1 {
		out.Options = harmless(ms[0].Options)
	}
	return []Mount{out}, nil
}

func isBind(m mount.Mount) bool {
	return m.Type == "bind" || m.Type == "rbind" || slices.Contains(m.Options, "bind") || slices.Contains(m.Options, "rbind")
}

// harmless are the options that concern the mount itself, not what is mounted.
func harmless(options []string) []string {
	var out []string
	for _, o := range options {
		if o == "nosuid" || o == "nodev" || o == "noexec" {
			out = append(out, o)
		}
	}
	return out
}

// below binds what name leads to inside dir to a place of its own. Another step may write to dir meanwhile: a path that was checked could lead
// elsewhere when it is used, a handle can't.
func (m *mounter) below(dir, name string) (string, error) {
	root, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", &os.PathError{Op: "open", Path: dir, Err: err}
	}
	defer unix.Close(root)
	fd, err := handle.Open(root, path.Join("/", name), &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS})
	if err != nil {
		return "", &os.PathError{Op: "open", Path: name, Err: err}
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return "", err
	}
	place, err := m.emptyPlace(st.Mode&unix.S_IFMT == unix.S_IFDIR)
	if err != nil {
		return "", err
	}
	if err := unix.Mount("/proc/self/fd/"+strconv.Itoa(fd), place, "", unix.MS_BIND, ""); err != nil {
		return "", fmt.Errorf("bind %s: %w", name, err)
	}
	m.onRelease(func() { _ = unix.Unmount(place, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) })
	return place, nil
}

// emptyPlace makes a directory or an empty file to mount on.
func (m *mounter) emptyPlace(isDir bool) (string, error) {
	dir, err := os.MkdirTemp("", "buildkit-mount")
	if err != nil {
		return "", err
	}
	m.onRelease(func() { _ = os.Remove(dir) })
	if isDir {
		return dir, nil
	}
	file := path.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		return "", err
	}
	m.onRelease(func() { _ = os.Remove(file) })
	return file, nil
}

// stubs returns what removes the empty files and directories that had to be made as mount points: they would land in the layer.
func stubs(ctx context.Context, root string, mounts []executor.Mount, recursive bool) func() {
	return executor.MountStubsCleaner(ctx, root, append(slices.Clone(mounts), executor.Mount{Dest: "/etc/hostname"}), recursive)
}
