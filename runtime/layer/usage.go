package layer

import (
	"archive/tar"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	blockBytes = 512      // the unit of Stat_t.Blocks
	growsAhead = 64 << 10 // bytes from which XFS reserves more for an open file than it holds
)

// Usage is what a directory takes of the disk, as du counts it.
type Usage struct{ Bytes, Inodes int64 }

func (u *Usage) add(st *unix.Stat_t) {
	u.Bytes += st.Blocks * blockBytes
	u.Inodes++
}

// fileCount adds up regular files while they are written, which saves looking each up again.
type fileCount struct {
	Usage
	stale bool // an entry has replaced another
}

// count adds the closed file at base. st is from before it was closed and got its extended attributes.
func (c *fileCount) count(parent int, base string, h *tar.Header, st *unix.Stat_t) error {
	if h.Size >= growsAhead || len(h.PAXRecords) > 0 {
		if err := unix.Fstatat(parent, base, st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
	}
	c.add(st)
	return nil
}

// total returns the usage of dir: the files that were counted, and everything else in it.
func (c *fileCount) total(ctx context.Context, dir string) (Usage, error) {
	var u Usage
	if !c.stale {
		u = c.Usage
	}
	linked := map[uint64]bool{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Type().IsRegular() && !c.stale {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			return fmt.Errorf("%.200q: %w", path, err)
		}
		if !linked[st.Ino] {
			u.add(&st)
		}
		if st.Nlink > 1 && !d.IsDir() {
			linked[st.Ino] = true
		}
		return ctx.Err()
	})
	if err != nil {
		return Usage{}, fmt.Errorf("measure the layer: %w", err)
	}
	return u, nil
}
