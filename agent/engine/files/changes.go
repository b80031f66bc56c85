package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/errkind"
)

// Layers are the directories of a container's root filesystem, opened: its own and what is below.
type Layers struct {
	upper *os.File
	lower *os.File // nil: the image has none
}

// OpenLayers opens the writable layer of a root filesystem and, unless the image is empty, what is below it. The caller closes them.
func OpenLayers(mounts []runtime.Mount) (Layers, error) {
	up, err := os.OpenFile(upperDir(mounts), unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return Layers{}, fmt.Errorf("writable layer: %w", err)
	}
	if mounts[0].Type != "overlay" {
		return Layers{upper: up}, nil
	}
	low, err := OpenImage(mounts)
	if err != nil {
		up.Close()
		return Layers{}, fmt.Errorf("image's layers: %w", err)
	}
	return Layers{up, low}, nil
}

// Close closes the directories.
func (l Layers) Close() {
	if l.upper != nil {
		l.upper.Close()
	}
	if l.lower != nil {
		l.lower.Close()
	}
}

// Changes calls emit with each path that the container added, changed or deleted, in the order of names.
func (l Layers) Changes(ctx context.Context, emit func(container.FilesystemChange) error) error {
	d := &delta{ctx: ctx, each: func(ch change) error {
		return emit(container.FilesystemChange{Kind: ch.kind, Path: ch.path})
	}}
	return d.dir("/", l.upper, l.lower, func() error { return nil })
}

// Size returns how many bytes a container has in files of its own: 0 where it has no writable layer yet, and with an error what was counted
// until then.
func Size(ctx context.Context, mounts []runtime.Mount) (sum int64, err error) {
	if len(mounts) == 0 {
		return 0, nil
	}
	up, err := os.OpenFile(upperDir(mounts), unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return 0, nil
	}
	defer up.Close()
	seen := map[uint64]bool{}
	d := &delta{ctx: ctx, each: func(ch change) error {
		info, err := ch.file.Stat()
		if err != nil || !info.Mode().IsRegular() {
			return nil
		}
		st := info.Sys().(*syscall.Stat_t)
		if st.Nlink > 1 {
			if seen[st.Ino] {
				return nil
			}
			seen[st.Ino] = true
		}
		sum += info.Size()
		return nil
	}}
	err = d.dir("/", up, nil, func() error { return nil })
	return sum, err
}

// upperDir is where the container's own files are; of an image without layers that is the whole root.
func upperDir(mounts []runtime.Mount) string {
	for _, m := range mounts {
		for _, o := range m.Options {
			if v, ok := strings.CutPrefix(o, "upperdir="); ok {
				return v
			}
		}
	}
	return mounts[0].Source
}

// change is one entry of a writable layer. Of what was deleted there is no file.
type change struct {
	path   string
	kind   container.ChangeType
	file   *os.File
	opaque bool // a directory that hides the one below
}

// delta walks a writable layer beside what is below it, by handles, in the order of names.
type delta struct {
	ctx   context.Context
	each  func(change) error
	depth int
}

// dir walks one directory. mark tells of the directory itself that something was added to it or deleted from it.
func (d *delta) dir(name string, up, low *os.File, mark func() error) error {
	if d.depth++; d.depth > maxTreeDepth {
		return errkind.Invalid("directories are nested deeper than %d at %s", maxTreeDepth, name)
	}
	defer func() { d.depth-- }()
	names, err := namesIn(up)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for _, n := range names {
		if err := d.ctx.Err(); err != nil {
			return err
		}
		if p := path.Join(name, n); !IsMountPoint(p) {
			if err := d.child(p, n, up, low, mark); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *delta) child(p, n string, up, low *os.File, mark func() error) error {
	f, info, err := openChild(up, n)
	if err != nil || f == nil {
		return err
	}
	defer f.Close()
	var below *os.File
	var belowInfo os.FileInfo
	if low != nil {
		if below, belowInfo, err = openChild(low, n); err != nil {
			return err
		}
	}
	if below != nil {
		defer below.Close()
	}
	st := info.Sys().(*syscall.Stat_t)
	ch := change{path: p, kind: container.ChangeAdd, file: f}
	switch {
	case st.Mode&unix.S_IFMT == unix.S_IFCHR && st.Rdev == 0:
		if below == nil {
			return nil
		}
		ch.kind, ch.file = container.ChangeDelete, nil
	case below != nil:
		ch.kind = container.ChangeModify
	}
	if !info.IsDir() || ch.file == nil {
		if ch.kind != container.ChangeModify {
			if err := mark(); err != nil {
				return err
			}
		}
		return d.each(ch)
	}
	return d.tree(ch, info, below, belowInfo, mark)
}

// tree is a directory of the writable layer. One that is there only for what is in it is told of when something was added or deleted.
func (d *delta) tree(ch change, info os.FileInfo, below *os.File, belowInfo os.FileInfo, mark func() error) error {
	merged := below != nil && belowInfo.IsDir()
	ch.opaque = merged && hidesBelow(ch.file)
	told := false
	tell := func() error {
		if told {
			return nil
		}
		told = true
		return d.each(ch)
	}
	if !merged {
		below = nil
		if ch.kind == container.ChangeAdd {
			if err := mark(); err != nil {
				return err
			}
		}
	}
	if !merged || ch.opaque || !d.alike(ch, info, belowInfo) {
		if err := tell(); err != nil {
			return err
		}
	}
	if ch.opaque {
		if err := d.hidden(ch, below); err != nil {
			return err
		}
		below = nil
	}
	return d.dir(ch.path, ch.file, below, tell)
}

// alike tells whether a directory differs from the one below in nothing of its own. Mount points of ours in it change its time.
func (d *delta) alike(ch change, a, b os.FileInfo) bool {
	sa, sb := a.Sys().(*syscall.Stat_t), b.Sys().(*syscall.Stat_t)
	if sa.Mode != sb.Mode || sa.Uid != sb.Uid || sa.Gid != sb.Gid {
		return false
	}
	if a.ModTime().Equal(b.ModTime()) {
		return true
	}
	names, err := namesIn(ch.file)
	return err == nil && len(names) > 0 && !slices.ContainsFunc(names, func(n string) bool { return !IsMountPoint(path.Join(ch.path, n)) })
}

// hidden tells what of the directory below is gone.
func (d *delta) hidden(ch change, below *os.File) error {
	names, err := namesIn(below)
	if err != nil {
		return err
	}
	for _, n := range names {
		f, _, err := openChild(ch.file, n)
		if err != nil {
			return err
		}
		if f != nil {
			f.Close()
		} else if err := d.each(change{path: path.Join(ch.path, n), kind: container.ChangeDelete}); err != nil {
			return err
		}
	}
	return nil
}

// openChild opens an entry of a directory without following it; nil when there is none.
func openChild(dir *os.File, name string) (*os.File, os.FileInfo, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open %s: %w", name, err)
	}
	f := os.NewFile(uintptr(fd), name)
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// maxNames bounds the names of one directory that are held in memory.
const maxNames = 5_000_000

func namesIn(dir *os.File) ([]string, error) {
	f, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", dir.Fd()))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(maxNames)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

// hidesBelow tells whether a directory of the writable layer is opaque.
func hidesBelow(dir *os.File) bool {
	var b [8]byte
	n, err := unix.Getxattr(fmt.Sprintf("/proc/self/fd/%d", dir.Fd()), "trusted.overlay.opaque", b[:])
	return err == nil && bytes.Equal(b[:n], []byte("y"))
}
