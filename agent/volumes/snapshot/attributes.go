package snapshot

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/manager/api/volumepb"
)

// putAttributes goes in the order in which none undoes another.
func putAttributes(to *os.File, st *unix.Stat_t, xattrs []*volumepb.Xattr) error {
	if err := unix.Fchown(fd(to), int(st.Uid), int(st.Gid)); err != nil {
		return err
	}
	if err := putXattrs(fd(to), xattrs); err != nil {
		return err
	}
	if err := unix.Fchmod(fd(to), st.Mode&0o7777); err != nil {
		return err
	}
	return setTimes(to, st)
}

func setTimes(to *os.File, st *unix.Stat_t) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, procPath(to), []unix.Timespec{st.Atim, st.Mtim}, 0)
}

// setAttributesAt is for a link, a pipe or a device that was just made with the type in st. It is never opened.
func setAttributesAt(dir *os.File, name string, st *unix.Stat_t) error {
	err := unix.Fchownat(fd(dir), name, int(st.Uid), int(st.Gid), unix.AT_SYMLINK_NOFOLLOW)
	if err == nil && st.Mode&unix.S_IFMT != unix.S_IFLNK {
		err = unix.Fchmodat(fd(dir), name, st.Mode&0o7777, 0)
	}
	if err != nil {
		return err
	}
	return unix.UtimesNanoAt(fd(dir), name, []unix.Timespec{st.Atim, st.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
}

func xattrsOf(f *os.File) (list []*volumepb.Xattr, _ error) {
	names, err := xattrNames(fd(f))
	for _, name := range names {
		value, err := readXattr(func(b []byte) (int, error) { return unix.Fgetxattr(fd(f), name, b) })
		if err == nil {
			list = append(list, &volumepb.Xattr{Name: []byte(name), Value: value})
		} else if !errors.Is(err, unix.ENODATA) {
			return nil, fmt.Errorf("attribute %.100q: %w", name, err)
		}
	}
	return list, err
}

func putXattrs(to int, want []*volumepb.Xattr) error {
	have, err := xattrNames(to)
	if err != nil {
		return err
	}
	for _, name := range have {
		if !slices.ContainsFunc(want, func(x *volumepb.Xattr) bool { return string(x.Name) == name }) {
			if err := unix.Fremovexattr(to, name); err != nil {
				return fmt.Errorf("attribute %.100q: %w", name, err)
			}
		}
	}
	for _, x := range want {
		if isForeign(string(x.Name)) {
			continue
		}
		if err := unix.Fsetxattr(to, string(x.Name), x.Value, 0); err != nil {
			return fmt.Errorf("attribute %.100q: %w", x.Name, err)
		}
	}
	return nil
}

// isForeign reports whether an attribute is the label of a security module, which belongs to the place and not to the data.
func isForeign(name string) bool {
	return name == "" || strings.HasPrefix(name, "security.") && name != "security.capability"
}

func xattrNames(file int) ([]string, error) {
	list, err := readXattr(func(b []byte) (int, error) { return unix.Flistxattr(file, b) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	return slices.DeleteFunc(strings.Split(string(list), "\x00"), isForeign), err
}

// readXattr tries a small buffer first: most files have no attributes.
func readXattr(read func([]byte) (int, error)) ([]byte, error) {
	b := make([]byte, 256)
	n, err := read(b)
	if errors.Is(err, unix.ERANGE) {
		b = make([]byte, 64<<10) // the kernel's limit
		n, err = read(b)
	}
	if err != nil {
		return nil, err
	}
	return b[:n], nil
}
