package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// walk is one pass of a sender. One that is cut short has written the changes for all that it has noted.
type walk struct {
	*Sender
	out       *emitter
	still     bool // nothing writes meanwhile
	describes bool // it writes hashes in place of contents, and no attributes

	timed  bool
	firsts map[inode]named // the first name of each file that has several
	links  []link          // that the copy lacks
	cloned []clone
}

type named struct {
	*known
	at place
}

type link struct{ name, first named }

// clone is a file as it was in the pause. It is compared afterwards.
type clone struct {
	named
	path       string
	attributes *volumepb.Change
	version    version
}

func (w *walk) run(ctx context.Context) error {
	w.round++
	for i, path := range w.dirs {
		root, err := os.OpenFile(path, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return err
		}
		w.firsts = map[inode]named{}
		if w.timed, err = isTimed(root); err == nil {
			err = w.directory(ctx, root, named{w.roots[i], place{tree: uint32(i)}}, 0)
		}
		if err := errors.Join(err, root.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) directory(ctx context.Context, from *os.File, dir named, depth int) error {
	if depth > maxDepth {
		return errkind.Invalid("directories are nested deeper than %d", maxDepth)
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd(from), &st); err != nil {
		return err
	}
	now := versionOf(&st, w.timed)
	names, err := from.Readdirnames(-1)
	if err != nil {
		return err
	}
	slices.Sort(names) // so the first name of a file is the same on both machines
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := w.entry(ctx, from, dir, name, depth); err != nil && (w.still || !vanished(err)) {
			return fmt.Errorf("%.100q: %w", name, err)
		}
	}
	for name, k := range dir.children {
		if k.round != w.round {
			if err := w.remove(dir, name); err != nil {
				return err
			}
		}
	}
	if w.describes || dir.inode == inodeOf(&st) && dir.version.matches(&st) {
		return nil
	}
	attributes, err := attributesOf(from, &st)
	if err != nil {
		return err
	}
	dir.inode, dir.version = inodeOf(&st), now
	return w.out.emit(dir.at, attributes) // last: making its entries has moved its time
}

func attributesOf(f *os.File, st *unix.Stat_t) (c *volumepb.Change, err error) {
	c = withAttributes(volumepb.Change_ATTRIBUTES, st)
	c.Xattrs, err = xattrsOf(f)
	return c, err
}

func (w *walk) remove(dir named, name string) error {
	if dir.children[name] == nil {
		return nil
	}
	dir.version = version{}
	delete(dir.children, name)
	return w.out.emit(dir.at.child(name), &volumepb.Change{Op: volumepb.Change_REMOVE})
}

func (w *walk) entry(ctx context.Context, from *os.File, dir named, name string, depth int) (err error) {
	var st unix.Stat_t
	if err := unix.Fstatat(fd(from), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	kind, k := st.Mode&unix.S_IFMT, named{dir.children[name], dir.at.child(name)}
	if kind == unix.S_IFSOCK {
		return nil // of a process
	}
	if first, seen := w.firsts[inodeOf(&st)]; seen && kind == unix.S_IFREG && st.Nlink > 1 {
		return w.link(dir, name, first)
	}
	unchanged := k.known != nil && k.inode == inodeOf(&st) && k.version.matches(&st)
	if k.known == nil || k.kind != kind || !isOpened(kind) && !unchanged {
		if k.known, err = w.make(from, dir, name, &st); err != nil {
			return err
		}
		unchanged = false
	}
	switch {
	case kind == unix.S_IFDIR:
		err = w.descend(ctx, from, name, k, depth)
	case kind == unix.S_IFREG && !unchanged:
		err = w.file(ctx, from, name, k, &st)
	}
	if err != nil {
		return err
	}
	if k.round = w.round; kind == unix.S_IFREG && st.Nlink > 1 {
		w.firsts[inodeOf(&st)] = k
	}
	return nil
}

func (w *walk) make(from *os.File, dir named, name string, st *unix.Stat_t) (_ *known, err error) {
	k, c := newKnown(st.Mode&unix.S_IFMT), withAttributes(volumepb.Change_MAKE, st)
	if !isOpened(k.kind) {
		k.inode, k.version, c.Number = inodeOf(st), versionOf(st, w.timed), int64(st.Rdev)
	}
	if k.kind == unix.S_IFLNK {
		if c.Data, err = readLink(from, name); err != nil {
			return nil, err
		}
	}
	dir.version, dir.children[name] = version{}, k
	return k, w.out.emit(dir.at.child(name), c)
}

func (w *walk) descend(ctx context.Context, from *os.File, name string, dir named, depth int) error {
	source, err := openAt(from, name, unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer source.Close()
	return w.directory(ctx, source, dir, depth+1)
}

// link notes a further name of a file. Links are made last, so that a journal which is applied again writes to no file by a name that it got later.
func (w *walk) link(dir named, name string, first named) error {
	k := dir.children[name]
	if k == nil || k.linked != first.known {
		if err := w.remove(dir, name); err != nil {
			return err
		}
		k = newKnown(0)
		dir.children[name] = k
		w.links = append(w.links, link{named{k, dir.at.child(name)}, first})
	}
	k.round = w.round
	return nil
}

func (w *walk) sendLinks(out *emitter) error {
	for _, l := range w.links {
		if l.name.round != w.round || l.first.round != w.round {
			continue
		}
		if err := out.emit(l.name.at, &volumepb.Change{Op: volumepb.Change_LINK, Data: []byte(l.first.at.path)}); err != nil {
			return err
		}
		l.name.linked = l.first.known
	}
	return nil
}

func (w *walk) file(ctx context.Context, dir *os.File, name string, k named, st *unix.Stat_t) error {
	from, err := openRegular(dir, name, st)
	if err != nil {
		return err
	}
	defer from.Close()
	now := versionOf(st, w.timed)
	k.inode, k.version = inodeOf(st), version{}
	if !w.still && !w.describes && (now.settled || w.clones) {
		if err := writeOut(from); err != nil {
			return err
		}
	}
	attributes, err := attributesOf(from, st)
	if err != nil {
		return err
	}
	now.settled = now.settled && !w.still // or nothing has cleaned its pages
	if path, err := w.clone(from, st.Size); path != "" || err != nil {
		w.cloned = append(w.cloned, clone{k, path, attributes, now})
		return err
	}
	return w.content(ctx, from, k, attributes, now)
}

// clone returns the path of a file that shares the blocks of another, "" if there is no need or no way.
func (w *walk) clone(from *os.File, size int64) (string, error) {
	if !w.still || !w.clones || size <= readBytes {
		return "", nil
	}
	to, err := os.Create(filepath.Join(w.spool, strconv.Itoa(len(w.cloned))))
	if err != nil {
		return "", err
	}
	defer to.Close()
	err = unix.IoctlFileClone(fd(to), fd(from))
	switch {
	case lacksReflinks(err):
		w.clones = false
	case !errors.Is(err, unix.EINVAL): // this file cannot
		return to.Name(), err
	}
	return "", os.Remove(to.Name())
}

func (w *walk) sendClone(ctx context.Context, c clone) error {
	from, err := os.Open(c.path)
	if err != nil {
		return err
	}
	return errors.Join(w.content(ctx, from, c.named, c.attributes, c.version), from.Close(), os.Remove(c.path))
}

func (w *walk) content(ctx context.Context, from *os.File, k named, attributes *volumepb.Change, now version) error {
	if now.size != k.size {
		if err := w.sums.resize(&k.sums, k.size, now.size); err != nil {
			return err
		}
		k.size = now.size
		if err := w.out.emit(k.at, &volumepb.Change{Op: volumepb.Change_RESIZE, Number: k.size}); err != nil {
			return err
		}
	}
	if w.describes {
		return w.describe(ctx, from, k)
	}
	if err := syncBlocks(ctx, writesTo{w.out, k.at}, from, w.sums.of(k.sums), k.size); err != nil {
		return err
	}
	k.version = now
	return w.out.emit(k.at, attributes)
}

type nowhere struct{}

func (nowhere) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (w *walk) describe(ctx context.Context, from *os.File, k named) error {
	sums := w.sums.of(k.sums)
	if err := syncBlocks(ctx, nowhere{}, from, sums, k.size); err != nil {
		return err
	}
	for at := int64(0); at < sumsOf(k.size); at += blockBytes {
		data := make([]byte, min(blockBytes, sumsOf(k.size)-at))
		if _, err := sums.ReadAt(data, at); err != nil && err != io.EOF {
			return err
		}
		if err := w.out.emit(k.at, &volumepb.Change{Op: volumepb.Change_SUMS, Number: at, Data: data}); err != nil {
			return err
		}
	}
	return nil
}
