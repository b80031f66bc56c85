package snapshot

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// setAttributes gives to from's owner, mode, extended attributes and times, in the order in which none undoes another.
func setAttributes(to, from *os.File, st *unix.Stat_t) error {
	if err := unix.Fchown(fd(to), int(st.Uid), int(st.Gid)); err != nil {
		return err
	}
	if err := copyXattrs(fd(to), fd(from)); err != nil {
		return err
	}
	if err := unix.Fchmod(fd(to), st.Mode&0o7777); err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, procPath(to), []unix.Timespec{st.Atim, st.Mtim}, 0)
}

func copyXattrs(to, from int) error {
	want, err := xattrNames(from)
	if err != nil {
		return err
	}
	have, err := xattrNames(to)
	if err != nil {
		return err
	}
	for _, name := range have {
		if !slices.Contains(want, name) {
			if err := unix.Fremovexattr(to, name); err != nil {
				return fmt.Errorf("attribute %.100q: %w", name, err)
			}
		}
	}
	for _, name := range want {
		value, err := readXattr(func(b []byte) (int, error) { return unix.Fgetxattr(from, name, b) })
		if err == nil {
			err = unix.Fsetxattr(to, name, value, 0)
		}
		if err != nil && !errors.Is(err, unix.ENODATA) {
			return fmt.Errorf("attribute %.100q: %w", name, err)
		}
	}
	return nil
}

// xattrNames leaves out the labels of security modules, which belong to the place and not to the data.
func xattrNames(file int) ([]string, error) {
	list, err := readXattr(func(b []byte) (int, error) { return unix.Flistxattr(file, b) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	return slices.DeleteFunc(strings.Split(string(list), "\x00"), func(name string) bool {
		return name == "" || strings.HasPrefix(name, "security.") && name != "security.capability"
	}), err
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
