package snapshot

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Sender knows what a copy of some directories on another machine has, and writes the changes that make it a newer snapshot. After an error
// it knows nothing that can be relied on, unless Rewind succeeds.
type Sender struct {
	*walker
	reserve int64
}

// NewSender returns a sender for an empty copy. spool is an empty directory on the file system of dirs, which Close removes.
func NewSender(dirs []string, spool string, reserve int64) (*Sender, error) {
	w, err := newWalker(dirs, spool)
	if err != nil {
		return nil, err
	}
	return &Sender{walker: w, reserve: reserve}, nil
}

// Close removes the spool.
func (s *Sender) Close() error { return s.close() }

// Send writes the changes up to a snapshot, and never while the writers stand still. still is as in Options. Without it the copy is only
// brought close to the directories, or all the way if nothing writes to them.
func (s *Sender) Send(ctx context.Context, to io.Writer, still func(context.Context, func(context.Context) error) error) (err error) {
	out := &changeStream{walker: s.walker, emitter: newEmitter(to)}
	if still == nil {
		err = s.newWalk(out).runAndLink(ctx)
	} else {
		err = s.snapshot(ctx, out, func(paused *walk) error { return s.capture(ctx, paused, out, still) })
	}
	if err != nil {
		return err
	}
	s.setUndo(nil)
	return out.w.Flush()
}

// capture walks while the writers stand still, and sends what it has found when they run again. So it does for a walk that was cut short:
// the hashes count on it.
func (s *Sender) capture(ctx context.Context, w *walk, out *changeStream, still func(context.Context, func(context.Context) error) error) error {
	spooled, err := os.Create(filepath.Join(s.spool, "changes"))
	if err != nil {
		return err
	}
	defer os.Remove(spooled.Name())
	defer spooled.Close()
	captured := &changeStream{walker: s.walker, emitter: newEmitter(io.MultiWriter(RoomGuard(s.spool, s.reserve), spooled))}
	w.out = captured
	var walked error
	stood := still(ctx, func(ctx context.Context) error {
		walked = w.run(ctx)
		return walked
	})
	if walked != nil && !errdefs.IsConflict(walked) {
		return walked
	}
	if err := captured.w.Flush(); err != nil {
		return err
	}
	if _, err := io.Copy(out.w, io.NewSectionReader(spooled, 0, 1<<62)); err != nil {
		return err
	}
	for _, c := range captured.clones {
		if err := out.sendClone(ctx, c); err != nil {
			return err
		}
	}
	return stood
}

// changeStream is the destination of a walk whose copy is on another machine.
type changeStream struct {
	*walker
	*emitter
	clones []clone
}

// clone is a large file as it was in the pause. It is compared afterwards.
type clone struct {
	changedFile
	path string
}

func (s *changeStream) putFile(ctx context.Context, f changedFile) error {
	if f.inPause && f.tree.clones && f.now.size > readBytes {
		if cloned, err := s.keepClone(f); cloned || err != nil {
			return err
		}
	}
	return s.syncFile(ctx, s, writesTo{s.emitter, f.at}, f)
}

// keepClone shares the blocks of a file with one in the spool, and reports whether the file system can.
func (s *changeStream) keepClone(f changedFile) (bool, error) {
	to, err := os.Create(filepath.Join(s.spool, strconv.Itoa(len(s.clones))))
	if err != nil {
		return false, err
	}
	defer to.Close()
	cloned, err := f.tree.noteClone(unix.IoctlFileClone(fd(to), fd(f.from)))
	if !cloned {
		return false, errors.Join(err, os.Remove(to.Name()))
	}
	s.clones = append(s.clones, clone{f, to.Name()})
	return true, nil
}

func (s *changeStream) sendClone(ctx context.Context, c clone) (err error) {
	if c.from, err = os.Open(c.path); err != nil {
		return err
	}
	err = s.syncFile(ctx, s, writesTo{s.emitter, c.at}, c.changedFile)
	return errors.Join(err, c.from.Close(), os.Remove(c.path))
}

// errChanged ends the walk of Unchanged.
var errChanged = errors.New("it has changed")

// Unchanged reports whether the directories have the files and contents of the copy. The sender is of no use afterwards.
func (s *Sender) Unchanged(ctx context.Context) (bool, error) {
	r, w := io.Pipe()
	compared := make(chan error)
	go func() {
		err := eachChange(r, func(c *volumepb.Change) error {
			if c.Op == volumepb.Change_ATTRIBUTES || c.Op == volumepb.Change_MAKE && !isOpened(c.Mode&unix.S_IFMT) { // are sent again while they are fresh
				return nil
			}
			return errChanged
		})
		r.CloseWithError(err)
		compared <- err
	}()
	err := s.Send(ctx, w, nil)
	w.Close()
	if errors.Is(<-compared, errChanged) {
		return false, nil
	}
	return err == nil, err
}

// isOpened reports whether files of a kind have a content that changes in place.
func isOpened(kind uint32) bool { return kind == unix.S_IFREG || kind == unix.S_IFDIR }

// Describe writes what a copy has, for Learn. It reads all of it.
func Describe(ctx context.Context, dirs []string, spool string, to io.Writer) error {
	w, err := newWalker(dirs, spool)
	if err != nil {
		return err
	}
	out := &description{walker: w, emitter: newEmitter(to)}
	describing := w.newWalk(out)
	describing.describes = true
	if err = describing.runAndLink(ctx); err == nil {
		err = out.w.Flush()
	}
	return errors.Join(err, w.close())
}

// description is the destination of a walk that writes hashes in place of contents.
type description struct {
	*walker
	*emitter
}

type nowhere struct{}

func (nowhere) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (d *description) putFile(ctx context.Context, f changedFile) error {
	if err := d.resize(d, f); err != nil {
		return err
	}
	sums := d.sums.of(f.sums)
	if err := syncBlocks(ctx, nowhere{}, f.from, sums, f.size); err != nil {
		return err
	}
	for at := int64(0); at < sumsOf(f.size); at += blockBytes {
		data := make([]byte, min(blockBytes, sumsOf(f.size)-at))
		if _, err := sums.ReadAt(data, at); err != nil && err != io.EOF {
			return err
		}
		if err := d.emit(f.at, &volumepb.Change{Op: volumepb.Change_SUMS, Number: at, Data: data}); err != nil {
			return err
		}
	}
	return nil
}

// Bounds of what a hostile copy makes a sender keep.
const (
	maxNames     = 20 << 20
	maxFileBytes = 1 << 50
)

// Learn tells a new sender what the copy has.
func (s *Sender) Learn(description io.Reader) error {
	names := 0
	return eachChange(description, func(c *volumepb.Change) error {
		dir, name := s.find(c.Tree, c.Path)
		if dir == nil {
			return errkind.Invalid("the copy describes %.200q in no directory", c.Path)
		}
		k := dir.children[name]
		isFile := k != nil && k.kind == unix.S_IFREG && c.Number >= 0
		switch {
		case names > maxNames:
			return errkind.Exhausted("the copy has more than %d files", maxNames)
		case c.Op == volumepb.Change_MAKE:
			dir.children[name] = newKnown(c.Mode & unix.S_IFMT)
			names++
		case c.Op == volumepb.Change_LINK:
			dir.children[name] = newKnown(0) // matches nothing, so it is linked anew
			names++
		case c.Op == volumepb.Change_RESIZE && isFile && k.size == 0 && c.Number <= maxFileBytes:
			k.size = c.Number
			return s.sums.resize(&k.sums, 0, k.size)
		case c.Op == volumepb.Change_SUMS && isFile && c.Number <= sumsOf(k.size)-int64(len(c.Data)):
			_, err := s.sums.of(k.sums).WriteAt(c.Data, c.Number)
			return err
		default:
			return errkind.Invalid("the copy describes %.200q with a change %v that does not fit it", c.Path, c.Op)
		}
		return nil
	})
}

// find returns the directory of a path, nil if there is none.
func (s *Sender) find(tree uint32, path []byte) (dir *known, name string) {
	names, err := split(path)
	if err != nil || int64(tree) >= int64(len(s.trees)) {
		return nil, ""
	}
	dir = s.trees[tree].root
	for _, name := range names[:len(names)-1] {
		if dir = dir.children[name]; dir == nil || dir.children == nil {
			return nil, ""
		}
	}
	return dir, names[len(names)-1]
}

// split returns the names of a path that cannot lead out of its tree.
func split(path []byte) ([]string, error) {
	names := strings.SplitN(string(path), "/", maxDepth+2)
	for _, name := range names {
		if name == "" || name == "." || name == ".." || len(names) > maxDepth+1 {
			return nil, errkind.Invalid("%.200q is no path within a volume", path)
		}
	}
	return names, nil
}
