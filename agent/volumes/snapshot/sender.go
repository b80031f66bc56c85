package snapshot

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Sender knows what a copy of some directories on another machine has, and writes the changes that make it a newer snapshot. After an error
// it knows nothing that can be relied on.
type Sender struct {
	dirs    []string
	spool   string
	reserve int64
	roots   []*known
	sums    sumTable
	round   int
	clones  bool // the file system has reflinks, as far as is known
}

// known is a name in the copy.
type known struct {
	kind     uint32
	inode    inode
	version  version
	round    int               // in which the source had it last
	children map[string]*known // of a directory
	size     int64             // of a regular file
	sums     extent
	linked   *known // it is another name of this file
}

// NewSender returns a sender for an empty copy. spool is an empty directory on the file system of dirs, which Close removes.
func NewSender(dirs []string, spool string, reserve int64) (*Sender, error) {
	table, err := os.Create(filepath.Join(spool, "sums"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(spool))
	}
	s := &Sender{dirs: dirs, spool: spool, reserve: reserve, sums: sumTable{file: table}, clones: true}
	for range dirs {
		s.roots = append(s.roots, newKnown(unix.S_IFDIR))
	}
	return s, nil
}

func newKnown(kind uint32) *known {
	k := &known{kind: kind}
	if kind == unix.S_IFDIR {
		k.children = map[string]*known{}
	}
	return k
}

// Close removes the spool.
func (s *Sender) Close() error { return errors.Join(s.sums.file.Close(), os.RemoveAll(s.spool)) }

// Send writes the changes up to a snapshot, and never while the writers stand still. still is as in Options. Without it the copy is only
// brought close to the directories, or all the way if nothing writes to them.
func (s *Sender) Send(ctx context.Context, to io.Writer, still func(context.Context, func(context.Context) error) error) error {
	out := newEmitter(to)
	for try := 1; ; try++ {
		last := &walk{Sender: s, out: out}
		err := last.run(ctx)
		if err == nil && still != nil {
			last = &walk{Sender: s, still: true}
			err = s.capture(ctx, last, out, still)
		}
		if err == nil {
			return errors.Join(last.sendLinks(out), out.w.Flush())
		}
		if !errdefs.IsConflict(err) || try == tries {
			return err
		}
	}
}

// capture walks while the writers stand still, and sends what it has found when they run again. So it does for a walk that was cut short:
// the hashes count on it.
func (s *Sender) capture(ctx context.Context, w *walk, out *emitter, still func(context.Context, func(context.Context) error) error) error {
	spooled, err := os.Create(filepath.Join(s.spool, "changes"))
	if err != nil {
		return err
	}
	defer os.Remove(spooled.Name())
	defer spooled.Close()
	w.out = newEmitter(io.MultiWriter(RoomGuard(s.spool, s.reserve), spooled))
	var walked error
	stood := still(ctx, func(ctx context.Context) error {
		walked = w.run(ctx)
		return walked
	})
	if walked != nil && !errdefs.IsConflict(walked) {
		return walked
	}
	if err := w.out.w.Flush(); err != nil {
		return err
	}
	if _, err := io.Copy(out.w, io.NewSectionReader(spooled, 0, 1<<62)); err != nil {
		return err
	}
	w.out = out
	for _, c := range w.cloned {
		if err := w.sendClone(ctx, c); err != nil {
			return err
		}
	}
	return stood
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
	s, err := NewSender(dirs, spool, 0)
	if err != nil {
		return err
	}
	w := &walk{Sender: s, out: newEmitter(to), describes: true}
	if err = w.run(ctx); err == nil {
		err = errors.Join(w.sendLinks(w.out), w.out.w.Flush())
	}
	return errors.Join(err, s.Close())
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
	if err != nil || int64(tree) >= int64(len(s.roots)) {
		return nil, ""
	}
	dir = s.roots[tree]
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
