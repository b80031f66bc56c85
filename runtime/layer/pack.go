package layer

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

const maxPackDepth = 1024 // nested directories: each holds a descriptor

// Pack writes an overlay's upper directory as a layer archive: what it adds and changes, and whiteouts for what it hides. It is the reverse of
// Apply. Paths for which skip is true ("etc/hosts") are left out with what is below them; nil skips nothing. The directory may change
// meanwhile: a file then has the size that it had when it was reached.
func Pack(ctx context.Context, w io.Writer, upper string, skip func(name string) bool) error {
	return pack(w, upper, &packer{ctx: ctx, skip: skip})
}

func pack(w io.Writer, upper string, p *packer) error {
	root, err := os.OpenFile(upper, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return fmt.Errorf("open layer directory: %w", err)
	}
	defer root.Close()
	p.tw, p.links = tar.NewWriter(w), map[inode]string{}
	if p.files {
		err = p.opened(root, p.top, 0)
	} else {
		err = p.directory(root, "", 0)
	}
	if err != nil {
		return err
	}
	return p.tw.Close()
}

type inode struct{ dev, ino uint64 }

// packer walks by handles: who writes into the directory meanwhile cannot lead it elsewhere.
type packer struct {
	ctx   context.Context
	tw    *tar.Writer
	skip  func(string) bool
	links map[inode]string // first name of files that have several
	files bool             // see PackFiles
	top   string           // see PackFiles
}

func (p *packer) directory(dir *os.File, name string, depth int) error {
	if depth > maxPackDepth {
		return fmt.Errorf("%.200s: directories are nested deeper than %d: %w", name, maxPackDepth, errdefs.ErrInvalidArgument)
	}
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	slices.Sort(names) // the same directory gives the same archive
	for _, n := range names {
		if err := p.ctx.Err(); err != nil {
			return err
		}
		full := path.Join(name, n)
		if p.skip != nil && p.skip(full) {
			continue
		}
		if err := p.entry(dir, n, full, depth); err != nil && !errors.Is(err, unix.ENOENT) { // gone meanwhile
			return fmt.Errorf("%.200s: %w", full, err)
		}
	}
	return nil
}

func (p *packer) entry(dir *os.File, base, name string, depth int) error {
	var st unix.Stat_t
	if err := unix.Fstatat(int(dir.Fd()), base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if !p.files && strings.HasPrefix(base, whiteoutPrefix) {
		return fmt.Errorf("a name that begins with %s cannot be in a layer: rename the file: %w", whiteoutPrefix, errdefs.ErrInvalidArgument)
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR, unix.S_IFREG:
		fd, err := unix.Openat(int(dir.Fd()), base, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		f := os.NewFile(uintptr(fd), base)
		defer f.Close()
		return p.opened(f, name, depth)
	case unix.S_IFSOCK:
		return nil // of a process; archives have none
	case unix.S_IFCHR:
		if st.Rdev == 0 {
			return p.tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: path.Join(path.Dir(name), whiteoutPrefix+base), Format: tar.FormatPAX})
		}
	}
	h := header(name, &st)
	if h.Typeflag == tar.TypeSymlink {
		buf := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(int(dir.Fd()), base, buf)
		if err != nil {
			return err
		}
		h.Linkname = string(buf[:n])
	}
	return p.tw.WriteHeader(h)
}

// opened writes a file or directory by its handle.
func (p *packer) opened(f *os.File, name string, depth int) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return err
	}
	h := header(name, &st)
	var err error
	if h.PAXRecords, err = xattrs(int(f.Fd())); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		if err := p.tw.WriteHeader(h); err != nil {
			return err
		}
		if isOpaque(int(f.Fd())) {
			if err := p.tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: path.Join(name, opaqueMarker), Format: tar.FormatPAX}); err != nil {
				return err
			}
		}
		return p.directory(f, name, depth+1)
	case tar.TypeReg:
		return p.file(f, h, &st)
	}
	return unix.ENOENT // another file took the name meanwhile
}

func (p *packer) file(f *os.File, h *tar.Header, st *unix.Stat_t) error {
	if st.Nlink > 1 {
		key := inode{uint64(st.Dev), st.Ino}
		if first, ok := p.links[key]; ok {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
			return p.tw.WriteHeader(h)
		}
		p.links[key] = h.Name
	}
	if err := p.tw.WriteHeader(h); err != nil {
		return err
	}
	n, err := io.Copy(p.tw, io.LimitReader(f, h.Size))
	if err == nil && n < h.Size { // cut short meanwhile
		_, err = io.CopyN(p.tw, zeros{}, h.Size-n)
	}
	return err
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// header describes a file without content or links.
func header(name string, st *unix.Stat_t) *tar.Header {
	h := &tar.Header{Name: name, Mode: int64(st.Mode & 0o7777), Uid: int(st.Uid), Gid: int(st.Gid), ModTime: time.Unix(st.Mtim.Unix()), Format: tar.FormatPAX}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		h.Typeflag = tar.TypeDir
		h.Name += "/"
	case unix.S_IFREG:
		h.Typeflag, h.Size = tar.TypeReg, st.Size
	case unix.S_IFLNK:
		h.Typeflag = tar.TypeSymlink
	case unix.S_IFIFO:
		h.Typeflag = tar.TypeFifo
	case unix.S_IFCHR, unix.S_IFBLK:
		h.Typeflag = tar.TypeChar
		if st.Mode&unix.S_IFMT == unix.S_IFBLK {
			h.Typeflag = tar.TypeBlock
		}
		h.Devmajor, h.Devminor = int64(unix.Major(uint64(st.Rdev))), int64(unix.Minor(uint64(st.Rdev)))
	}
	return h
}

const paxXattr = "SCHILY.xattr."

// xattrs are the attributes that Apply takes. A directory that overlayfs renamed without its content has no place in an archive.
func xattrs(fd int) (map[string]string, error) {
	buf := make([]byte, 64<<10) // the kernel's limit of a list and of a value
	n, err := unix.Flistxattr(fd, buf)
	if errors.Is(err, unix.ENOTSUP) || n == 0 && err == nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out map[string]string
	value := make([]byte, len(buf))
	for name := range strings.SplitSeq(strings.TrimSuffix(string(buf[:n]), "\x00"), "\x00") {
		if name == "trusted.overlay.redirect" || name == "trusted.overlay.metacopy" {
			return nil, fmt.Errorf("overlayfs keeps only a reference here (%s): copy the file or directory in the container: %w", name, errdefs.ErrFailedPrecondition)
		}
		if !allowedXattr(name) {
			continue
		}
		m, err := unix.Fgetxattr(fd, name, value)
		if errors.Is(err, unix.ENODATA) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("attribute %s: %w", name, err)
		}
		if out == nil {
			out = map[string]string{}
		}
		out[paxXattr+name] = string(value[:m])
	}
	return out, nil
}
