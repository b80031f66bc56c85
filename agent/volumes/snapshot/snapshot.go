// Package snapshot copies directories as of one moment, as after a power cut, while programs write to them. The programs stand still only
// for what has changed since a first copy. See DESIGN.md.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// tries is how often the writers are asked to stand still.
const tries = 3

// Source is a directory and the place of its copy, whose parent must exist.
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

// Take copies the sources. After an error the caller removes the copies and the spool.
func Take(ctx context.Context, sources []Source, o Options) (err error) {
	var from, to []string
	for _, s := range sources {
		if err := os.Mkdir(s.To, 0o700); err != nil {
			return err
		}
		from = append(from, s.From)
		to = append(to, s.To)
	}
	spool, err := os.MkdirTemp(o.Spool, "sums-")
	if err != nil {
		return err
	}
	w, err := newWalker(from, spool)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	local := &localCopy{walker: w, applier: applier{dirs: to}, spool: o.Spool, reserve: o.Reserve}
	defer local.applier.forget()

	// This pass copies nearly everything. The next one takes what has changed meanwhile, so that it is not left for the pause.
	if err := w.newWalk(local).run(ctx); err != nil {
		return err
	}
	return w.snapshot(ctx, local, func(paused *walk) error { return o.Still(ctx, paused.run) })
}

// maxMargin bounds what CheckRoom leaves to running programs: a twentieth of the disk.
const maxMargin = 2 << 30

// CheckRoom fails if writing size bytes into dir would take the reserve, or the space that running programs need.
func CheckRoom(dir string, size, reserve int64) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("free space of %s: %w", dir, err)
	}
	free := int64(fs.Bavail) * fs.Bsize
	kept := reserve + min(int64(fs.Blocks)*fs.Bsize/20, maxMargin)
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
