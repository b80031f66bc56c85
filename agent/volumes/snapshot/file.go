package snapshot

import (
	"context"
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// file is the copy of a regular file, in the pool.
type file struct {
	name    string
	version version
	round   int  // in which it was last brought up to date
	summed  bool // NAME.sums has a hash of each of its blocks
}

// update brings the copy of a regular file up to date.
func (t *tree) update(ctx context.Context, dir *os.File, name string, st *unix.Stat_t) error {
	f := t.files[inodeOf(st)]
	if f == nil {
		f = &file{name: strconv.Itoa(len(t.files))}
		t.files[inodeOf(st)] = f
	}
	if f.round == t.round || f.version.matches(st) {
		return nil
	}
	from, err := openRegular(dir, name, st)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := openAt(t.pool, f.name, unix.O_RDWR|unix.O_CREAT)
	if err != nil {
		return err
	}
	defer to.Close()
	now := versionOf(st, t.timed)
	f.version = version{}
	if !t.still && (now.settled || t.clones) {
		if err := writeOut(from); err != nil {
			return err
		}
	}
	cloned, err := t.clone(f, to, from, now)
	if err == nil && !cloned {
		err = t.copyBlocks(ctx, f, to, from, st)
	}
	if err == nil {
		err = setAttributes(to, from, st)
	}
	if err == nil {
		f.version, f.round = now, t.round
	}
	return err
}

// writeOut cleans a file's pages. A write through mmap moves the time only when its page is clean, and a clone would have to do this in the pause.
func writeOut(f *os.File) error {
	return unix.SyncFileRange(fd(f), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER)
}

// openRegular opens the file that st describes, and makes st current. It opens no device that has taken the name meanwhile.
func openRegular(dir *os.File, name string, st *unix.Stat_t) (*os.File, error) {
	handle, err := openAt(dir, name, unix.O_PATH)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	seen := inodeOf(st)
	if err := unix.Fstat(fd(handle), st); err != nil {
		return nil, err
	}
	if inodeOf(st) != seen || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errReplaced
	}
	// Without O_NONBLOCK the lease of a program that stands still would hold the open up.
	return os.OpenFile(procPath(handle), unix.O_RDONLY|unix.O_NOATIME|unix.O_NONBLOCK, 0)
}

// clone shares the blocks of a file with its copy, and reports whether the file system can.
func (t *tree) clone(f *file, to, from *os.File, now version) (bool, error) {
	if !t.clones || f.summed {
		return false, nil
	}
	if err := empty(to); err != nil {
		return false, err
	}
	var err error
	if t.still || now.settled {
		err = unix.IoctlFileClone(fd(to), fd(from))
	} else {
		// It is cloned in the pause. A clone before that would only scatter its blocks, so one is tried to learn whether it works.
		err = unix.IoctlFileCloneRange(fd(to), &unix.FileCloneRange{Src_fd: int64(fd(from)), Src_length: probeLength(now.size)})
	}
	switch {
	case lacksReflinks(err):
		t.clones = false
		return false, nil
	case errors.Is(err, unix.EINVAL): // this file cannot, as one without copy-on-write on btrfs
		return false, nil
	}
	return err == nil, err
}

func lacksReflinks(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EXDEV)
}

// probeLength is a length that every file system can clone. Zero means the whole file.
func probeLength(size int64) uint64 {
	const aligned = 64 << 10
	if size < aligned {
		return 0
	}
	return aligned
}

// empty leaves a new file alone: ext4 writes one that was cut to nothing to the disk when it is closed.
func empty(f *os.File) error {
	st, err := f.Stat()
	if err != nil || st.Size() == 0 {
		return err
	}
	return f.Truncate(0)
}
