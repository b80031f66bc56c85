package follow

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file reaches into directories that containers may change meanwhile. It goes by handles, and follows no link.

// place is a name in an open directory.
type place struct {
	dir  *os.File
	base string
}

func (p place) fd() int { return int(p.dir.Fd()) }

func (p place) close() { p.dir.Close() }

func (p place) open(flags int) (*os.File, error) {
	fd, err := unix.Openat(p.fd(), p.base, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), p.base), nil
}

func (p place) stat() (st unix.Stat_t, err error) {
	err = unix.Fstatat(p.fd(), p.base, &st, unix.AT_SYMLINK_NOFOLLOW)
	return st, err
}

func (p place) exchangeWith(other place) error {
	return unix.Renameat2(p.fd(), p.base, other.fd(), other.base, unix.RENAME_EXCHANGE)
}

// moveTo fails with fs.ErrExist if the other place is taken.
func (p place) moveTo(other place) error {
	return unix.Renameat2(p.fd(), p.base, other.fd(), other.base, unix.RENAME_NOREPLACE)
}

// placeIn opens the parent of a name below root. The caller closes it.
func placeIn(root, name string) (place, error) {
	dir, err := os.Open(root)
	if err != nil {
		return place{}, err
	}

	parts := strings.Split(name, "/")
	p := place{dir: dir, base: parts[0]}
	for _, part := range parts[1:] {
		inner, err := p.open(unix.O_DIRECTORY)
		p.close()
		if err != nil {
			return place{}, err
		}
		p = place{dir: inner, base: part}
	}
	return p, nil
}

// atBoth calls f with the places of one name in two trees.
func atBoth(firstRoot, secondRoot, name string, f func(first, second place) error) error {
	first, err := placeIn(firstRoot, name)
	if err != nil {
		return err
	}
	defer first.close()

	second, err := placeIn(secondRoot, name)
	if err != nil {
		return err
	}
	defer second.close()
	return f(first, second)
}

// isRearranged reports whether an error says that a name is gone, taken, or of another kind than expected.
func isRearranged(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
}

// visitor gets an entry and its path in the tree.
type visitor func(name string, at place, st unix.Stat_t) error

// walk visits an entry, and then all below it. The top of a tree is ".", and is not visited.
func walk(name string, at place, visit visitor) error {
	st, err := at.stat()
	if err != nil {
		return err
	}
	if len(name) > unix.PathMax {
		return unix.ENAMETOOLONG
	}
	if name != "." {
		if err := visit(name, at, st); err != nil {
			return err
		}
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return nil
	}

	dir, err := at.open(unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer dir.Close()
	children, err := dir.Readdirnames(0)
	if err != nil {
		return err
	}

	slices.Sort(children)
	for _, child := range children {
		if err := walk(path.Join(name, child), place{dir: dir, base: child}, visit); err != nil {
			return err
		}
	}
	return nil
}

func walkTree(root string, visit visitor) error {
	top, err := placeIn(root, ".")
	if err != nil {
		return err
	}
	defer top.close()
	return walk(".", top, visit)
}

// leadsTo reports whether a name is one of some paths, or a directory above one.
func leadsTo(name string, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(p+"/", name+"/") })
}
