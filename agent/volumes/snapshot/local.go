package snapshot

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
)

// localCopy is the destination of a walk whose copy is on this machine. It carries out each change at once.
type localCopy struct {
	*walker
	applier applier
	spool   string
	reserve int64
	// inPlaceAge is for how long a file must have been unchanged to get a stub; 0: none does.
	inPlaceAge time.Duration
}

func (l *localCopy) emit(at place, c *volumepb.Change) error {
	if isOverlayMark(c) {
		l.trees[at.tree].hasLayers = true
	}
	return l.applier.apply(at.set(c))
}

func (l *localCopy) putFile(ctx context.Context, f changedFile) error {
	to, err := l.applier.regular(f.at.set(&volumepb.Change{}))
	if err != nil {
		return err
	}
	// A file that has hashes is kept up to date by them. Any other begins empty, whatever an earlier pass has cloned.
	if f.size == 0 {
		f.isStub = false
		if err := empty(to); err != nil {
			return err
		}
		cloned, err := cloneOrProbe(to, f)
		if err != nil {
			return err
		}
		if cloned {
			return f.finish(l)
		}
		if l.staysInPlace(f) {
			return l.putStub(to, f)
		}
	}
	if err := l.checkRoom(to, f); err != nil {
		return err
	}
	return l.syncFile(ctx, l, to, f)
}

func (l *localCopy) checkRoom(to *os.File, f changedFile) error {
	var had unix.Stat_t
	if err := unix.Fstat(fd(to), &had); err != nil {
		return err
	}
	if more := (f.blocks - had.Blocks) * 512; more > 0 {
		return CheckRoom(l.spool, more, l.reserve)
	}
	return nil
}

// cloneOrProbe shares the blocks of a file with its copy, and reports whether the file system can. A file that is still changing is only
// probed: it is not settled, so the pause clones it, and a clone before that would only scatter its blocks.
func cloneOrProbe(to *os.File, f changedFile) (bool, error) {
	if !f.tree.clones {
		return false, nil
	}
	if f.inPause || f.now.settled {
		return f.tree.noteClone(unix.IoctlFileClone(fd(to), fd(f.from)))
	}
	probe := &unix.FileCloneRange{Src_fd: int64(fd(f.from)), Src_length: probeLength(f.now.size)}
	return f.tree.noteClone(unix.IoctlFileCloneRange(fd(to), probe))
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
