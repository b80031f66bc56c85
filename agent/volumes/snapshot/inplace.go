// This file lets a copy that does not fit read settled files from its source. The copy has a stub for each: a file with the size and the
// attributes, and no blocks. A read-only overlay shows the stub with the content of the source's file.

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const (
	overlayXattrs = "trusted.overlay."
	// maxStubPath keeps a stub's attributes within the one block that ext4 has for them.
	maxStubPath = 2048
)

// Copy is the result of Take. Its methods name a directory by its Source.To.
type Copy struct{ overlays map[string]overlay }

// overlay is a mounted copy that has stubs.
type overlay struct {
	source *os.File
	root   *known
}

// ReadsInPlace reports whether a directory shows files of its source, so that what is read from it counts only after Verify.
func (c *Copy) ReadsInPlace(dir string) bool { return c.overlays[dir].source != nil }

// Verify returns a conflict if a file that a directory reads in place has changed since the pause.
func (c *Copy) Verify(ctx context.Context, dir string) error {
	if !c.ReadsInPlace(dir) {
		return nil
	}
	return verifyUnchanged(ctx, c.overlays[dir].source, named{known: c.overlays[dir].root})
}

// Close unmounts the overlays, after which the directories can be removed.
func (c *Copy) Close() (err error) {
	for dir, o := range c.overlays {
		err = errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH), o.source.Close())
	}
	clear(c.overlays)
	return err
}

func verifyUnchanged(ctx context.Context, from *os.File, dir named) error {
	for name, k := range dir.children {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !k.hasStubs() {
			continue
		}
		at := dir.at.child(name)
		err := verifyEntry(ctx, from, name, named{k, at})
		if vanished(err) {
			return reason.DiskFull.Mark(errkind.Conflict("%.200q was changed or removed during the backup, which read it in place "+
				"because the disk has no room for a copy: make room, or back up when the app only adds files", at.path))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func verifyEntry(ctx context.Context, from *os.File, name string, k named) error {
	if k.kind == unix.S_IFDIR {
		dir, err := openAt(from, name, unix.O_DIRECTORY)
		if err != nil {
			return err
		}
		defer dir.Close()
		return verifyUnchanged(ctx, dir, k)
	}
	var st unix.Stat_t
	if err := unix.Fstatat(fd(from), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if k.inode != inodeOf(&st) || !k.version.matches(&st) {
		return errReplaced
	}
	return nil
}

func (k *known) hasStubs() bool {
	for _, child := range k.children {
		if child.hasStubs() {
			return true
		}
	}
	return k.isStub
}

// staysInPlace reports whether a file gets a stub.
func (l *localCopy) staysInPlace(f changedFile) bool {
	if l.inPlaceAge == 0 || !f.now.settled || f.now.age() < l.inPlaceAge {
		return false
	}
	return f.blocks > 0 && len(f.at.path) <= maxStubPath && isOnMountOf(f.from, f.tree.dir)
}

// isOnMountOf is false for a file below another mount, which an overlay does not see. It is also false if the kernel does not tell.
func isOnMountOf(f *os.File, dir string) bool {
	var file, root unix.Statx_t
	err := errors.Join(
		unix.Statx(fd(f), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &file),
		unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &root),
	)
	return err == nil && file.Mask&unix.STATX_MNT_ID != 0 && file.Mnt_id == root.Mnt_id
}

// putStub makes a stub of an empty file. If the file changes before the pause, it is copied, and its attributes replace the stub's.
func (l *localCopy) putStub(to *os.File, f changedFile) error {
	if err := CheckRoom(l.spool, diskBlock, l.reserve); err != nil {
		return err
	}
	if err := to.Truncate(f.now.size); err != nil {
		return err
	}
	if err := f.finish(l); err != nil {
		return err
	}
	f.isStub = true
	return cannotReadInPlace(errors.Join(
		unix.Fsetxattr(fd(to), overlayXattrs+"metacopy", nil, 0),
		unix.Fsetxattr(fd(to), overlayXattrs+"redirect", []byte("/"+f.at.path), 0),
	))
}

var errHasLayers = errors.New("they include the layers of an overlay file system")

// isOverlayMark reports whether a change makes something that an overlay would obey instead of showing it.
func isOverlayMark(c *volumepb.Change) bool {
	isWhiteout := c.Op == volumepb.Change_MAKE && c.Mode&unix.S_IFMT == unix.S_IFCHR && c.Number == 0
	return isWhiteout || slices.ContainsFunc(c.Xattrs, func(x *volumepb.Xattr) bool { return strings.HasPrefix(string(x.Name), overlayXattrs) })
}

func cannotReadInPlace(cause error) error {
	if cause == nil {
		return nil
	}
	return reason.DiskFull.Mark(errkind.Exhausted("the disk has no room for a copy of the files, and they cannot be read in place (%v): make room", cause))
}

// mountOverlays gives the stubs of a finished copy their content.
func (l *localCopy) mountOverlays() (*Copy, error) {
	c := &Copy{overlays: map[string]overlay{}}
	for i, t := range l.trees {
		if !t.root.hasStubs() {
			continue
		}
		if t.hasLayers {
			return nil, errors.Join(cannotReadInPlace(errHasLayers), c.Close())
		}
		source, err := os.OpenFile(t.dir, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		dir := l.applier.dirs[i]
		if err := mountOverlay(dir, source, l.walker.spool); err != nil {
			return nil, errors.Join(cannotReadInPlace(err), source.Close(), c.Close())
		}
		c.overlays[dir] = overlay{source: source, root: t.root}
	}
	return c, nil
}

// mountOverlay covers a copy with the view of itself in which stubs have content. It uses staging as a mount point meanwhile.
func mountOverlay(dir string, source *os.File, staging string) error {
	// The root of an overlay shows the names of all layers, so the copy lies one level below it. There, "opaque" hides the source's new files.
	if err := unix.Setxattr(dir, overlayXattrs+"opaque", []byte("y"), 0); err != nil {
		return err
	}
	parent, err := os.Open(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close()
	options := fmt.Sprintf("lowerdir=%s:%s,metacopy=on,redirect_dir=on", procPath(parent), procPath(source))
	if err := unix.Mount("overlay", staging, "overlay", unix.MS_RDONLY|unix.MS_NODEV|unix.MS_NOSUID|unix.MS_NOEXEC, options); err != nil {
		return fmt.Errorf("mount an overlay: %w", err)
	}
	err = unix.Mount(filepath.Join(staging, filepath.Base(dir)), dir, "", unix.MS_BIND, "")
	return errors.Join(err, unix.Unmount(staging, unix.MNT_DETACH))
}
