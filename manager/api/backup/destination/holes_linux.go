package destination

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	blockSize = 4 << 10
	// minHole keeps the half-empty pages of a database from being cut into many small extents.
	minHole = 32 << 10
)

// punchHoles frees the long runs of zeros in all files below dir. Content and metadata stay as they are.
func punchHoles(ctx context.Context, dir string) error {
	buffer := bufio.NewReaderSize(nil, 1<<20)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err != nil || info.Size() < minHole || isPrivileged(path, info) {
			return err
		}
		return punchFile(ctx, path, info, buffer)
	})
	if err != nil && !errors.Is(err, errors.ErrUnsupported) { // some file systems have no holes
		return fmt.Errorf("make restored files sparse: %w", err)
	}
	return nil
}

// isPrivileged reports whether a file is a program with rights that the kernel drops at any change.
func isPrivileged(path string, info fs.FileInfo) bool {
	_, err := unix.Lgetxattr(path, "security.capability", nil)
	return err == nil || info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) != 0
}

func punchFile(ctx context.Context, path string, info fs.FileInfo, buffer *bufio.Reader) error {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW|unix.O_NOATIME, 0)
	if errors.Is(err, fs.ErrPermission) {
		return nil // it is restored, and only takes more room
	}
	if err != nil {
		return err
	}
	defer f.Close()
	buffer.Reset(f)
	punch := func(start, end int64) error {
		if end-start < minHole {
			return nil
		}
		return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, start, end-start)
	}

	var block, zeros [blockSize]byte
	var zerosFrom, offset int64
	for offset < info.Size() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		n, err := io.ReadFull(buffer, block[:min(blockSize, info.Size()-offset)])
		if err != nil {
			return err
		}
		if !bytes.Equal(block[:n], zeros[:n]) {
			if err := punch(zerosFrom, offset); err != nil {
				return err
			}
			zerosFrom = offset + int64(n)
		}
		offset += int64(n)
	}
	if err := punch(zerosFrom, offset); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, info.ModTime())
}
