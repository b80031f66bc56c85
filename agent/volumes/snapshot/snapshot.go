// Package snapshot copies directories as of one moment, as after a power cut, while programs write to them. The programs stand still only
// for what has changed since a first copy. See DESIGN.md.
package snapshot

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"skein/manager/api/backup"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// tries is how often the writers are asked to stand still.
const tries = 3

// Source is a directory and the place of its copy, whose parent must exist and must not contain the directory.
type Source struct{ From, To string }

// Options of a snapshot.
type Options struct {
	// Still calls read while nothing writes to the sources. An error of the kind "conflict" says that it could not, and is worth another try.
	Still func(ctx context.Context, read func(context.Context) error) error
	// Spool is an empty directory on the file system of the copies. It is empty again after a success.
	Spool string
	// Reserve is free space, in bytes, that is left alone beside a margin for the programs.
	Reserve int64
}

// Take copies the sources. If they do not fit, the copy reads settled files in place. The caller closes the Copy, and removes the copies and
// the spool, those also after an error.
func Take(ctx context.Context, sources []Source, o Options) (*Copy, error) {
	var from, to []string
	for _, s := range sources {
		if err := os.Mkdir(s.To, 0o700); err != nil {
			return nil, err
		}
		from = append(from, s.From)
		to = append(to, s.To)
	}
	needed, err := measure(ctx, from, o.Spool)
	if err != nil {
		return nil, err
	}
	free, kept, err := freeSpace(o.Spool, o.Reserve)
	if err != nil {
		return nil, err
	}
	w, err := newWalkerIn(from, o.Spool)
	if err != nil {
		return nil, err
	}
	defer func() { _ = w.close() }() // What it cannot remove goes with the spool.
	local := &localCopy{walker: w, applier: applier{dirs: to}, spool: o.Spool, reserve: o.Reserve, inPlaceAge: needed.inPlaceAge(free - kept)}
	defer local.applier.forget()

	// This pass copies nearly everything. The next one takes what has changed meanwhile, so that it is not left for the pause.
	if err := w.newWalk(local).run(ctx); err != nil {
		return nil, err
	}
	if err := w.snapshot(ctx, local, func(paused *walk) error { return o.Still(ctx, paused.run) }); err != nil {
		return nil, err
	}
	return local.mountOverlays()
}

// newWalkerIn returns a walker whose spool is a new directory in parent.
func newWalkerIn(dirs []string, parent string) (*walker, error) {
	spool, err := os.MkdirTemp(parent, "sums-")
	if err != nil {
		return nil, err
	}
	return newWalker(dirs, spool)
}

// freeSpace returns the free bytes of a directory's disk, and how many of them must stay free.
func freeSpace(dir string, reserve int64) (free, kept int64, _ error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return int64(fs.Bavail) * fs.Bsize, backup.KeptFree(int64(fs.Blocks)*fs.Bsize, reserve), nil
}

// CheckRoom fails if writing size bytes into dir would take the reserve, or the space that running programs need.
func CheckRoom(dir string, size, reserve int64) error {
	free, kept, err := freeSpace(dir, reserve)
	if err != nil {
		return err
	}
	if free-size >= kept {
		return nil
	}
	return reason.DiskFull.Mark(errkind.Exhausted("the disk of %s is too full: %s are free, %s more are needed, and %s stay free for the apps: make room",
		filepath.Clean(dir), units.BytesSize(float64(free)), units.BytesSize(float64(size)), units.BytesSize(float64(kept))))
}

// roomStep is how much is written between two looks at the free space.
const roomStep = 8 << 20

// RoomGuard returns a writer that is to get all that is written into dir. It keeps nothing, and fails as CheckRoom does.
func RoomGuard(dir string, reserve int64) io.Writer { return &roomGuard{dir: dir, reserve: reserve} }

type roomGuard struct {
	dir     string
	reserve int64
	left    int // bytes until the next look
}

func (g *roomGuard) Write(p []byte) (int, error) {
	if g.left -= len(p); g.left < 0 {
		if err := CheckRoom(g.dir, roomStep, g.reserve); err != nil {
			return 0, err
		}
		g.left = roomStep
	}
	return len(p), nil
}
