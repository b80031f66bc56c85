package files

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
)

// maxTreeDepth bounds the nesting of a copied tree: one descriptor per level.
const maxTreeDepth = 256

const paxCapability = "SCHILY.xattr.security.capability"

// Stat describes the path name of a container whose root is given.
func Stat(root *os.File, containerID, name string) (container.PathStat, error) {
	f, st, err := openPath(root, containerID, name)
	if err == nil {
		f.Close()
	}
	return st, err
}

// Pack writes the path name of a container as a tar stream to what begin returns; begin is called when the path is there, with its description.
func Pack(ctx context.Context, root *os.File, ids IDMaps, containerID, name string, begin func(container.PathStat) (io.Writer, error)) error {
	f, st, err := openPath(root, containerID, name)
	if err != nil {
		return err
	}
	defer f.Close()
	w, err := begin(st)
	if err != nil {
		return err
	}
	_, base, _ := absPath(name)
	if name == "/" {
		base = "" // its entries begin with a slash, which clients replace with the name of the copy
	}
	p := &packer{ctx: ctx, ids: ids, tw: tar.NewWriter(w), links: map[inode]string{}}
	if err := p.add(f, base, 0); err != nil {
		return err
	}
	return p.tw.Close()
}

// Export writes the whole root filesystem as a tar stream to what begin returns, without what is mounted in it.
func Export(ctx context.Context, root *os.File, ids IDMaps, begin func() io.Writer) error {
	id, err := mountID(root)
	if err != nil {
		return err
	}
	p := &packer{ctx: ctx, ids: ids, tw: tar.NewWriter(begin()), mount: id, links: map[inode]string{}}
	if err := p.entries(root, "", 0); err != nil {
		return err
	}
	return p.tw.Close()
}

// absPath makes docker's path absolute; a trailing "/" or "/." that asks for a directory stays.
func absPath(name string) (clean, base string, wantDir bool) {
	wantDir = strings.HasSuffix(name, "/") || strings.HasSuffix(name, "/.") || name == "."
	clean = path.Clean("/" + name)
	base = path.Base(clean)
	if clean == "/" || strings.HasSuffix(name, "/.") || name == "." {
		base = "."
	}
	return clean, base, wantDir
}

// openPath opens the directory that holds name and describes what name is there. A link at the end is not followed unless a directory is
// asked for.
func openPath(root *os.File, containerID, name string) (f *os.File, st container.PathStat, err error) {
	clean, base, wantDir := absPath(name)
	flags := unix.O_PATH
	if wantDir {
		flags |= unix.O_DIRECTORY
	} else {
		flags |= unix.O_NOFOLLOW
	}
	f, err = OpenIn(root, clean, flags)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, st, errkind.NotFound("Could not find the file %s in container %s", name, containerID)
	case errors.Is(err, unix.ENOTDIR):
		return nil, st, errkind.Invalid("%s is not a directory", name)
	case err != nil:
		return nil, st, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, st, err
	}
	st = container.PathStat{Name: base, Size: info.Size(), Mode: info.Mode(), Mtime: info.ModTime()}
	if base == "." && clean == "/" {
		st.Name = "/"
	}
	if info.Mode()&os.ModeSymlink != 0 {
		target, err := readlinkAt(f, "")
		if err != nil {
			f.Close()
			return nil, st, err
		}
		st.LinkTarget = target
		if !path.IsAbs(target) {
			st.LinkTarget = path.Join(path.Dir(clean), target)
		}
	}
	return f, st, nil
}

func readlinkAt(dir *os.File, name string) (string, error) {
	buf := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(int(dir.Fd()), name, buf)
	if err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}

// packer writes a tree by handles.
type packer struct {
	ctx context.Context
	tw  *tar.Writer
	ids IDMaps
	// mount, unless 0, is the only mount whose files are written; of another one's root there is just an empty file or directory.
	mount uint64
	// links remembers files of several names, so that they are written once.
	links map[inode]string
}

// add writes what the O_PATH handle f is under name, and what is in it.
func (p *packer) add(f *os.File, name string, depth int) error {
	if err := p.ctx.Err(); err != nil {
		return err
	}
	if depth > maxTreeDepth {
		return errkind.Invalid("directories are nested deeper than %d at %s", maxTreeDepth, name)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	link := ""
	switch {
	case info.Mode()&os.ModeSymlink != 0:
		if link, err = readlinkAt(f, ""); err != nil {
			return err
		}
	case info.Mode()&os.ModeSocket != 0:
		return nil // tar has no sockets
	}
	h, err := tar.FileInfoHeader(info, link)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	h.Name, h.Uname, h.Gname = name, "", ""
	if info.IsDir() {
		h.Name += "/"
	}
	foreign, err := p.finish(f, info, h)
	if err != nil {
		return err
	}
	p.ids.toContainer(h)
	if err := p.tw.WriteHeader(h); err != nil {
		return err
	}
	switch {
	case foreign, h.Typeflag == tar.TypeLink:
	case info.IsDir():
		return p.entries(f, h.Name, depth)
	case info.Mode().IsRegular():
		return p.content(f, h.Size)
	}
	return nil
}

// finish completes a header: further names of a file, capabilities; foreign is what is mounted there.
func (p *packer) finish(f *os.File, info os.FileInfo, h *tar.Header) (foreign bool, err error) {
	if p.mount != 0 {
		id, err := mountID(f)
		if err != nil {
			return false, err
		}
		if id != p.mount {
			if !info.IsDir() {
				h.Typeflag, h.Linkname, h.Size, h.Devmajor, h.Devminor = tar.TypeReg, "", 0, 0, 0
			}
			return true, nil
		}
	}
	if !info.Mode().IsRegular() {
		return false, nil
	}
	if st := info.Sys().(*syscall.Stat_t); st.Nlink > 1 {
		key := inode{st.Dev, st.Ino}
		if first, ok := p.links[key]; ok {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
			return false, nil
		}
		p.links[key] = h.Name
	}
	var b [64]byte
	if n, err := unix.Getxattr(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), "security.capability", b[:]); err == nil {
		h.PAXRecords = map[string]string{paxCapability: string(b[:n])}
	}
	return false, nil
}

// content writes a file's bytes: exactly as many as its header says, whatever happens to it meanwhile.
func (p *packer) content(f *os.File, size int64) error {
	in, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", f.Fd())) // a regular file: opening it cannot block
	if err != nil {
		return err
	}
	defer in.Close()
	n, err := io.Copy(p.tw, io.LimitReader(in, size))
	if err == nil && n < size {
		_, err = io.CopyN(p.tw, zeros{}, size-n)
	}
	return err
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func (p *packer) entries(f *os.File, prefix string, depth int) error {
	dir, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	if err != nil {
		return err
	}
	defer dir.Close()
	for {
		names, err := dir.Readdirnames(256)
		for _, n := range names {
			fd, err := unix.Openat(int(dir.Fd()), n, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
			if errors.Is(err, unix.ENOENT) {
				continue // removed meanwhile
			}
			if err != nil {
				return fmt.Errorf("%s%s: %w", prefix, n, err)
			}
			child := os.NewFile(uintptr(fd), n)
			err = p.add(child, prefix+n, depth+1) // not cleaned: clients replace a leading "." with the name of the copy
			child.Close()
			if err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// mountID tells which mount an open file is on.
func mountID(f *os.File) (uint64, error) {
	var st unix.Statx_t
	if err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &st); err != nil {
		return 0, fmt.Errorf("statx: %w", err)
	}
	return st.Mnt_id, nil
}

type inode struct{ dev, ino uint64 }
