package statefile

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"skein/runtime/atomicfile"
)

// Rewriter writes a large file that changes often. It writes over the version before and exchanges the two, so the file system need not find
// and free the blocks of a whole file for each change. It must be the file's only writer, and is not safe for concurrent use.
type Rewriter struct {
	Path string

	synced bool // the file is whole and on the disk under its name, so the version before may be spoilt
}

// Write replaces the file. When it returns, the new content is on the disk under its name. After an error the version before may be missing.
func (r *Rewriter) Write(content []byte) (err error) {
	if r.synced && r.exchange(content) == nil {
		err = atomicfile.SyncDir(filepath.Dir(r.Path))
	} else {
		err = Write(r.Path, content)
	}
	r.synced = err == nil
	return err
}

// exchange puts content into the version before, and swaps its name with the file's.
func (r *Rewriter) exchange(content []byte) error {
	before := r.Path + beforeSuffix
	f, err := os.OpenFile(before, os.O_WRONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil {
		err = errors.Join(f.Truncate(int64(len(content))), f.Sync())
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = unix.Renameat2(unix.AT_FDCWD, before, unix.AT_FDCWD, r.Path, unix.RENAME_EXCHANGE)
	}
	if err != nil {
		_ = os.Remove(before) // it was never the file's content; the next Write or Read makes another
	}
	return err
}
