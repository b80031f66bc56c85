package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// walk is one pass over the directories. One that is cut short has given its destination the changes for all that it has noted.
type walk struct {
	*walker
	out       destination
	inPause   bool // nothing writes meanwhile
	describes bool // the directories are a copy that is only described, so times and attributes do not matter

	timed  bool            // see isTimed; of the tree that is being walked
	firsts map[inode]named // the first name of each file that has several
	links  []link          // that the copy lacks
}

type named struct {
	*known
	at place
}

type link struct{ name, first named }

func (w *walk) run(ctx context.Context) error {
	w.round++
	for i, t := range w.trees {
		root, err := os.OpenFile(t.dir, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return err
		}
		w.firsts = map[inode]named{}
		if w.timed, err = isTimed(root); err == nil {
			err = w.directory(ctx, root, named{t.root, place{tree: uint32(i)}}, 0)
		}
		if err := errors.Join(err, root.Close()); err != nil {
			return err
		}
	}
	return nil
}

// runAndLink is run for a walk that is the last of its round.
func (w *walk) runAndLink(ctx context.Context) error {
	if err := w.run(ctx); err != nil {
		return err
	}
	return w.makeLinks(w.out)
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
		if err := w.entry(ctx, from, dir, name, depth); err != nil && (w.inPause || !vanished(err)) {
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
	w.undo.saveEntry(dir.known)
	dir.inode = inodeOf(&st)
	dir.version = now
	return w.out.emit(dir.at, attributes) // last: making its entries has moved its time
}

func attributesOf(f *os.File, st *unix.Stat_t) (c *volumepb.Change, err error) {
	c = withAttributes(volumepb.Change_ATTRIBUTES, st)
	c.Xattrs, err = xattrsOf(f)
	return c, err
}

// setName notes what a name in the copy is; nil frees it. That moves the time of its directory, which has to be set again.
func (w *walk) setName(dir named, name string, k *known) {
	w.undo.saveEntry(dir.known)
	w.undo.saveName(dir.known, name)
	dir.version = version{}
	dir.setChild(name, k)
}

func (w *walk) remove(dir named, name string) error {
	if dir.children[name] == nil {
		return nil
	}
	w.setName(dir, name, nil)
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
	k.round = w.round
	if kind == unix.S_IFREG && st.Nlink > 1 {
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
	w.setName(dir, name, k)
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
		w.undo.saveName(dir.known, name)
		dir.setChild(name, k)
		w.links = append(w.links, link{named{k, dir.at.child(name)}, first})
	}
	k.round = w.round
	return nil
}

func (w *walk) makeLinks(out destination) error {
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
	w.undo.saveEntry(k.known)
	k.inode = inodeOf(st)
	k.version = version{} // until the destination has all of it
	f := changedFile{named: k, tree: w.trees[k.at.tree], from: from, now: versionOf(st, w.timed), blocks: st.Blocks, inPause: w.inPause}
	switch {
	case w.inPause || w.describes:
		// Its pages are not cleaned, so a program could write through mmap and leave its time as it is. The next walk must read it again.
		f.now.settled = false
	case f.now.settled || f.tree.clones:
		if err := writeOut(from); err != nil {
			return err
		}
	}
	if f.attributes, err = attributesOf(from, st); err != nil {
		return err
	}
	return w.out.putFile(ctx, f)
}
