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

	"github.com/containerd/errdefs"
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
func Take(ctx context.Context, sources []Source, o Options) error {
	var trees []*tree
	for _, s := range sources {
		t, err := openTree(s, o)
		if err != nil {
			return err
		}
		defer t.close()
		trees = append(trees, t)
	}
	pass := func(ctx context.Context, still bool) error {
		for _, t := range trees {
			if err := t.pass(ctx, still); err != nil {
				return err
			}
		}
		return nil
	}
	if err := pass(ctx, false); err != nil {
		return err
	}
	for try := 1; ; try++ {
		if err := pass(ctx, false); err != nil { // what has changed during the pass before is not left for the pause
			return err
		}
		err := o.Still(ctx, func(ctx context.Context) error { return pass(ctx, true) })
		if err == nil {
			break
		}
		if !errdefs.IsConflict(err) || try == tries {
			return err
		}
	}
	var errs []error
	for _, t := range trees {
		errs = append(errs, os.RemoveAll(t.pool.Name())) // its links would count as the files' own
	}
	return errors.Join(errs...)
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
