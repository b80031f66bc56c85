package files

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
	"skein/runtime/handle"
	"skein/runtime/layer"
)

// UnpackOptions say how an archive is extracted.
type UnpackOptions struct {
	ContainerID          string // named in errors
	NoOverwriteDirNonDir bool   // refuse to put a file in a directory's place, and a directory in a file's
	// Owner, unless nil, returns to whom the files are given. Without it they are the archive's owners'.
	Owner func() (uid, gid int, err error)
	IDs   IDMaps
}

// Unpack extracts a tar stream, which may be compressed, into the directory name of a container.
func Unpack(ctx context.Context, root *os.File, name string, o UnpackOptions, r io.Reader) error {
	clean, _, _ := absPath(name)
	dir, err := OpenIn(root, clean, unix.O_RDONLY|unix.O_DIRECTORY)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return errkind.NotFound("Could not find the file %s in container %s", name, o.ContainerID)
	case errors.Is(err, unix.ENOTDIR):
		return errkind.Invalid("extraction point is not a directory")
	case err != nil:
		return err
	}
	dir.Close()
	u := &unpacker{ctx: ctx, root: root, dir: clean, o: o}
	if o.Owner != nil {
		if u.uid, u.gid, err = o.Owner(); err != nil {
			return err
		}
	}
	in, err := layer.Decompress(bufio.NewReader(r))
	if err != nil {
		return errkind.Invalid("the archive cannot be read: %v", err)
	}
	defer in.Close()
	return o.IDs.asRoot(func() error { return u.all(tar.NewReader(in)) })
}

// unpacker extracts a stream into one directory. The stream is not trusted: it names nothing outside of the directory, links lead where they do for a
// process of the container and never out of its root, and device nodes are not made.
type unpacker struct {
	ctx      context.Context
	root     *os.File
	dir      string // in root
	o        UnpackOptions
	uid, gid int
}

func (u *unpacker) all(tr *tar.Reader) error {
	for {
		if err := u.ctx.Err(); err != nil {
			return err
		}
		h, err := tr.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return errkind.Invalid("the archive cannot be read: %v", err)
		}
		name, err := inside(h.Name)
		if err != nil {
			return err
		}
		if name == "." {
			continue
		}
		if layer.IsSparse(h) {
			return errkind.Invalid("extract %s: sparse files are not extracted: a few bytes could fill the disk", name)
		}
		if err := u.entry(tr, h, name); err != nil {
			return fmt.Errorf("extract %s: %w", name, err)
		}
	}
}

// inside is a name of an archive relative to the archive.
func inside(name string) (string, error) {
	clean := strings.TrimPrefix(path.Clean(name), "/")
	if clean == ".." || strings.HasPrefix(clean, "../") {
		return "", errkind.Invalid("the archive names %q, which is outside of it", name)
	}
	return path.Join(".", clean), nil
}

func (u *unpacker) entry(tr *tar.Reader, h *tar.Header, name string) error {
	at, err := handle.MakeDirs(int(u.root.Fd()), path.Join(u.dir, path.Dir(name)))
	if err != nil {
		return err
	}
	defer unix.Close(at)
	base := path.Base(name)
	there, err := u.makeWay(at, base, h.Typeflag == tar.TypeDir)
	if err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		return u.directory(at, base, h, there)
	case tar.TypeReg:
		return u.file(at, base, h, tr)
	case tar.TypeSymlink:
		return u.symlink(at, base, h)
	case tar.TypeLink:
		return u.hardLink(at, base, h.Linkname) // shares its attributes with what it links to
	case tar.TypeXGlobalHeader:
		return nil
	}
	return errkind.Invalid("entries of type %q are not extracted", h.Typeflag)
}

// makeWay removes what an entry takes the place of; a directory that is there already is done.
func (u *unpacker) makeWay(at int, base string, isDir bool) (done bool, err error) {
	var st unix.Stat_t
	err = unix.Fstatat(at, base, &st, unix.AT_SYMLINK_NOFOLLOW)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	wasDir := st.Mode&unix.S_IFMT == unix.S_IFDIR
	switch {
	case wasDir && isDir:
		return true, nil
	case isDir && u.o.NoOverwriteDirNonDir: // compose watch matches these words, and then copies through the link that is there
		return false, errkind.Invalid("cannot overwrite non-directory %q with directory", base)
	case wasDir && u.o.NoOverwriteDirNonDir:
		return false, errkind.Invalid("cannot overwrite directory %q with non-directory", base)
	case wasDir:
		return false, unix.Unlinkat(at, base, unix.AT_REMOVEDIR) // an empty one only
	}
	return false, unix.Unlinkat(at, base, 0)
}

func (u *unpacker) file(at int, base string, h *tar.Header, r io.Reader) error {
	fd, err := unix.Openat(at, base, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	f := os.NewFile(uintptr(fd), base)
	_, err = io.Copy(f, r)
	if err == nil {
		err = u.attributes(fd, h)
	}
	return errors.Join(err, f.Close())
}

func (u *unpacker) directory(at int, base string, h *tar.Header, there bool) error {
	if !there {
		if err := unix.Mkdirat(at, base, 0o700); err != nil {
			return err
		}
	}
	fd, err := unix.Openat(at, base, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if !there {
		if err := isOurs(fd); err != nil {
			return err
		}
	}
	return u.attributes(fd, h)
}

func (u *unpacker) symlink(at int, base string, h *tar.Header) error {
	if err := unix.Symlinkat(h.Linkname, at, base); err != nil {
		return err
	}
	fd, err := unix.Openat(at, base, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := isOurs(fd); err != nil {
		return err
	}
	return u.attributes(fd, h)
}

// isOurs refuses the handle of something that the container has put in the place of a link or a private directory made there just now.
func isOurs(fd int) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	link, private := st.Mode&unix.S_IFMT == unix.S_IFLNK, st.Mode&unix.S_IFMT == unix.S_IFDIR && st.Mode&0o077 == 0
	creator, _ := unix.SetfsuidRetUid(-1) // only reads it
	if !link && !private || int(st.Uid) != creator {
		return errkind.Conflict("it was replaced by something else meanwhile")
	}
	return nil
}

func (u *unpacker) hardLink(at int, base, target string) error {
	name, err := inside(target)
	if err != nil {
		return err
	}
	from, err := OpenIn(u.root, path.Join(u.dir, name), unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return err
	}
	defer from.Close()
	return unix.Linkat(int(from.Fd()), "", at, base, unix.AT_EMPTY_PATH)
}

// attributes sets owner, mode and time of what the handle is, never of a name: the container may have given that to a file of its own.
func (u *unpacker) attributes(fd int, h *tar.Header) error {
	uid, gid := h.Uid, h.Gid
	if u.o.Owner != nil {
		uid, gid = u.uid, u.gid
	}
	uid, gid, err := u.o.IDs.ToHost(uid, gid)
	if err != nil {
		return err
	}
	if err := unix.Fchownat(fd, "", uid, gid, unix.AT_EMPTY_PATH); err != nil {
		return err
	}
	if h.Typeflag != tar.TypeSymlink {
		if err := unix.Chmod(fmt.Sprintf("/proc/self/fd/%d", fd), uint32(h.Mode)&0o7777); err != nil {
			return err
		}
	}
	mtime := h.ModTime
	if mtime.IsZero() || mtime.Unix() < 0 {
		mtime = time.Now()
	}
	ts, err := unix.TimeToTimespec(mtime)
	if err != nil {
		return err
	}
	return unix.UtimesNanoAt(fd, "", []unix.Timespec{ts, ts}, unix.AT_EMPTY_PATH)
}
