package unwritten

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// A directory with more than this counts as written.
	maxEntries = 200_000
	maxBytes   = 1 << 30
	// clockStep is the resolution of the coarsest file times.
	clockStep = 2 * time.Second
)

var errTooLarge = errors.New("it is too large to watch")

type digest = [sha256.Size]byte

// scan is one walk through a directory. Tasks may change that meanwhile, so it goes by handles and follows no link.
type scan struct {
	maxEntries  int
	skipsBytes  bool              // only inodesDigest is wanted
	expected    map[string]digest // unless nil, the files that are yet to be found; any other is a write
	mountPoints []string
	watch       func(fd int, name string) error

	contents, inodes hash.Hash
	buffer           []byte
	device           uint64
	entries          int
	bytes            int64
	hasNewFile       bool
}

func (s *scan) contentsDigest() string { return fmt.Sprintf("%x", s.contents.Sum(nil)) }

func (s *scan) inodesDigest() string {
	if s.hasNewFile {
		return ""
	}
	return fmt.Sprintf("%x", s.inodes.Sum(nil))
}

func (s *scan) run(dir string) error {
	s.contents = sha256.New()
	s.inodes = sha256.New()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return err
	}
	s.device = uint64(st.Dev)
	if err := s.addDirectory(unix.AT_FDCWD, dir+"/.", "."); err != nil { // The path of a bind may itself be a link.
		return err
	}
	if len(s.expected) > 0 {
		return errWritten
	}
	return nil
}

// addDirectory adds the entries of the directory base in parent, whose path in the tree is name.
func (s *scan) addDirectory(parent int, base, name string) error {
	fd, err := unix.Openat(parent, base, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	dir := os.NewFile(uintptr(fd), name)
	defer dir.Close()
	// The watch comes first, so each write is either seen below or causes an event.
	if err := s.watch(fd, name); err != nil {
		return err
	}
	children, err := dir.Readdirnames(s.maxEntries + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.entries += len(children)
	if s.entries > s.maxEntries || len(name) > unix.PathMax {
		return errTooLarge
	}
	slices.Sort(children)
	for _, child := range children {
		if err := s.addEntry(fd, child, path.Join(name, child)); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) addEntry(parent int, base, name string) error {
	var st unix.Stat_t
	if err := unix.Fstatat(parent, base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	kind := st.Mode & unix.S_IFMT
	isMountPoint := slices.Contains(s.mountPoints, name)
	switch {
	case kind == unix.S_IFDIR && uint64(st.Dev) != s.device:
		return fmt.Errorf("another file system is mounted at %s", name)
	case kind == unix.S_IFDIR:
		if !isMountPoint {
			fmt.Fprintf(io.MultiWriter(s.contents, s.inodes), "%q\n", name)
		}
		return s.addDirectory(parent, base, name)
	case isMountPoint && kind == unix.S_IFREG && st.Size == 0:
		return nil
	}
	s.bytes += st.Size
	if st.Size > maxBytes || s.bytes > maxBytes {
		return errTooLarge
	}
	fmt.Fprintf(s.inodes, "%q %d %d %d %d\n", name, st.Ino, st.Size, st.Mtim.Nano(), st.Ctim.Nano())
	if time.Since(time.Unix(st.Ctim.Unix())).Abs() < clockStep {
		s.hasNewFile = true
	}
	if s.skipsBytes {
		return nil
	}
	sum, err := s.digestOf(parent, base)
	if err != nil {
		return err
	}
	if s.expected != nil && s.expected[name] != sum {
		return errWritten
	}
	delete(s.expected, name)
	fmt.Fprintf(s.contents, "%q %d %x\n", name, kind, sum)
	return nil
}

// digestOf reads a file, or the target of a link. It never opens a device or a pipe.
func (s *scan) digestOf(parent int, base string) (digest, error) {
	handle, err := unix.Openat(parent, base, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return digest{}, err
	}
	defer unix.Close(handle)
	var st unix.Stat_t
	if err := unix.Fstat(handle, &st); err != nil {
		return digest{}, err
	}
	if s.buffer == nil {
		s.buffer = make([]byte, 32<<10)
	}
	sum := sha256.New()
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		length, err := unix.Readlinkat(handle, "", s.buffer)
		if err != nil {
			return digest{}, err
		}
		sum.Write(s.buffer[:length])
	case unix.S_IFREG:
		file, err := os.OpenFile(pathOfHandle(handle), os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return digest{}, err
		}
		defer file.Close()
		if _, err := io.CopyBuffer(sum, io.LimitReader(file, maxBytes), s.buffer); err != nil {
			return digest{}, err
		}
	}
	return digest(sum.Sum(nil)), nil
}

func pathOfHandle(fd int) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }
