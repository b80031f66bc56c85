package snapshot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Applying says how changes are applied.
type Applying struct {
	// Again: some of them may have been applied before. What they miss then is removed by a later one.
	Again bool
	// BeforeLinks, if set, is called before the first hard link is made. Once it has returned, set OnlyLinks to apply the changes again.
	BeforeLinks func() error
	OnlyLinks   bool
}

// Apply carries out a sender's changes in the directories of a copy. They may be hostile: no link is followed, and no device is opened. If they
// do not fit the copy, the error is of the kind "data loss".
func Apply(dirs []string, changes io.Reader, o Applying) error {
	a := &applier{dirs: dirs}
	defer a.forget()
	return eachChange(changes, func(c *volumepb.Change) error {
		isLink := c.Op == volumepb.Change_LINK
		if isLink && o.BeforeLinks != nil {
			if err := o.BeforeLinks(); err != nil {
				return err
			}
			o.BeforeLinks = nil
		}
		if o.OnlyLinks && !isLink {
			return nil
		}
		switch err := a.apply(c); {
		case err == nil, o.Again && vanished(err):
			return nil
		case vanished(err), errors.Is(err, errBadChange):
			return errkind.DataLoss("%.200q: the copy is not as its sender knows it: %v", c.Path, err)
		default:
			return fmt.Errorf("%.200q: %w", c.Path, err)
		}
	})
}

var errBadChange = errors.New("there is no such change")

// applier keeps the last directory and the last file open: changes come in the order of a walk.
type applier struct {
	dirs     []string
	dir      *os.File
	dirTree  uint32
	dirNames []string
	file     *os.File
	fileAt   place
	unwaited int // bytes on their way to the disk
}

// write keeps pace with the disk. Gigabytes that are flushed at once would hold up every other fsync for seconds, a manager's too.
func (a *applier) write(f *os.File, data []byte, offset int64) error {
	const small, batch = 64 << 10, 16 << 20
	if _, err := f.WriteAt(data, offset); err != nil || len(data) < small {
		return err
	}
	if a.unwaited += len(data); a.unwaited < batch {
		return unix.SyncFileRange(fd(f), offset, int64(len(data)), unix.SYNC_FILE_RANGE_WRITE)
	}
	a.unwaited = 0
	return writeOut(f)
}

func (a *applier) forget() {
	_, _ = a.dir.Close(), a.file.Close() // also for nil
	a.dir, a.file = nil, nil
}

func (a *applier) openDir(tree uint32, names []string) (*os.File, error) {
	if int64(tree) >= int64(len(a.dirs)) {
		return nil, errBadChange
	}
	dir, err := os.OpenFile(a.dirs[tree], unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	for _, name := range names {
		if err != nil {
			break
		}
		parent := dir
		dir, err = openAt(parent, name, unix.O_DIRECTORY)
		parent.Close()
	}
	return dir, err
}

// parent returns the directory of a path, which stays open until the next call, and its last name.
func (a *applier) parent(tree uint32, path []byte) (_ *os.File, name string, err error) {
	names, err := split(path)
	if err != nil {
		return nil, "", errors.Join(errBadChange, err)
	}
	names, name = names[:len(names)-1], names[len(names)-1]
	if a.dir == nil || a.dirTree != tree || !slices.Equal(a.dirNames, names) {
		a.forget()
		a.dirTree, a.dirNames = tree, names
		a.dir, err = a.openDir(tree, names)
	}
	return a.dir, name, err
}

func (a *applier) regular(c *volumepb.Change) (*os.File, error) {
	at := place{c.Tree, string(c.Path)}
	if a.file != nil && a.fileAt == at {
		return a.file, nil
	}
	dir, name, err := a.parent(c.Tree, c.Path)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Fstatat(fd(dir), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return nil, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errReplaced
	}
	_ = a.file.Close() // also for nil
	a.fileAt = at
	a.file, err = openAt(dir, name, unix.O_WRONLY)
	return a.file, err
}

func (a *applier) apply(c *volumepb.Change) error {
	switch {
	case c.Op == volumepb.Change_REMOVE, c.Op == volumepb.Change_MAKE, c.Op == volumepb.Change_LINK:
		return a.replace(c)
	case c.Op == volumepb.Change_ATTRIBUTES && c.Mode&unix.S_IFMT == unix.S_IFDIR:
		return a.attributesOfDir(c)
	case c.Number < 0:
		return errBadChange
	}
	f, err := a.regular(c)
	if err != nil {
		return err
	}
	switch c.Op {
	case volumepb.Change_RESIZE:
		return f.Truncate(c.Number)
	case volumepb.Change_WRITE:
		return a.write(f, c.Data, c.Number)
	case volumepb.Change_ATTRIBUTES:
		return putAttributes(f, statOf(c), c.Xattrs)
	}
	return errBadChange
}

func (a *applier) attributesOfDir(c *volumepb.Change) (err error) {
	var names []string
	if len(c.Path) > 0 {
		if names, err = split(c.Path); err != nil {
			return errors.Join(errBadChange, err)
		}
	}
	dir, err := a.openDir(c.Tree, names)
	if err != nil {
		return err
	}
	defer dir.Close()
	return putAttributes(dir, statOf(c), c.Xattrs)
}

// replace frees a name, and gives it to what the change makes.
func (a *applier) replace(c *volumepb.Change) error {
	dir, name, err := a.parent(c.Tree, c.Path)
	if err != nil {
		return err
	}
	_ = a.file.Close() // also for nil
	a.file = nil
	var before unix.Stat_t
	if err := errors.Join(unix.Fstat(fd(dir), &before), os.RemoveAll(procPath(dir)+"/"+name)); err != nil {
		return err
	}
	switch kind := c.Mode & unix.S_IFMT; {
	case c.Op == volumepb.Change_REMOVE:
		return nil
	case c.Op == volumepb.Change_LINK:
		return errors.Join(a.link(c, dir, name), setTimes(dir, &before))
	case kind == unix.S_IFDIR:
		return unix.Mkdirat(fd(dir), name, 0o700)
	case kind == unix.S_IFREG:
		return unix.Mknodat(fd(dir), name, kind|0o600, 0)
	case kind == unix.S_IFLNK:
		err = unix.Symlinkat(string(c.Data), fd(dir), name)
	case kind == unix.S_IFIFO, kind == unix.S_IFCHR, kind == unix.S_IFBLK:
		err = unix.Mknodat(fd(dir), name, kind, int(c.Number))
	default:
		err = errBadChange
	}
	if err != nil {
		return err
	}
	return setAttributesAt(dir, name, statOf(c))
}

func (a *applier) link(c *volumepb.Change, dir *os.File, name string) error {
	names, err := split(c.Data)
	if err != nil {
		return errors.Join(errBadChange, err)
	}
	from, err := a.openDir(c.Tree, names[:len(names)-1])
	if err != nil {
		return err
	}
	defer from.Close()
	return unix.Linkat(fd(from), names[len(names)-1], fd(dir), name, 0)
}
