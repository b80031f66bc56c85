package follow

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"golang.org/x/sys/unix"
)

var errOpenForWriting = errors.New("it is open for writing")

// entry is a file, a link or a directory.
type entry struct {
	Mode     uint32 // with the type
	UID, GID uint32 `json:",omitempty"`
	Size     int64  `json:",omitempty"`
	Digest   string `json:",omitempty"`
	// Former says that the current image lacks it, so that it goes with the next one.
	Former bool `json:",omitempty"`
}

func (e entry) kind() uint32 { return e.Mode & unix.S_IFMT }

func (e entry) isDir() bool { return e.kind() == unix.S_IFDIR }

// manifest has all entries of a tree, by their paths in it.
type manifest map[string]entry

// MarshalJSON escapes the names, since JSON would change those that are not UTF-8.
func (m manifest) MarshalJSON() ([]byte, error) {
	escaped := make(map[string]entry, len(m))
	for name, e := range m {
		escaped[(&url.URL{Path: name}).EscapedPath()] = e
	}
	return json.Marshal(escaped)
}

func (m *manifest) UnmarshalJSON(content []byte) error {
	var escaped map[string]entry
	if err := json.Unmarshal(content, &escaped); err != nil {
		return err
	}

	*m = make(manifest, len(escaped))
	for key, e := range escaped {
		name, err := url.PathUnescape(key)
		if err != nil {
			return err
		}
		(*m)[name] = e
	}
	return nil
}

func manifestOf(dir *os.File) (manifest, error) {
	files := manifest{}
	return files, walk(".", place{dir: dir, base: "."}, files.add)
}

func manifestAt(root string) (manifest, error) {
	files := manifest{}
	return files, walkTree(root, files.add)
}

func (m manifest) add(name string, at place, st unix.Stat_t) error {
	if st.Mode&unix.S_IFMT == unix.S_IFSOCK {
		return nil // No copy has it.
	}

	e, err := describe(at)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	m[name] = e
	return nil
}

// describe reads a file, or the target of a link. It never opens a device or a pipe.
func describe(at place) (entry, error) {
	handle, err := at.open(unix.O_PATH)
	if err != nil {
		return entry{}, err
	}
	defer handle.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(handle.Fd()), &st); err != nil {
		return entry{}, err
	}

	e := entry{Mode: st.Mode, UID: st.Uid, GID: st.Gid}
	switch e.kind() {
	case unix.S_IFLNK:
		target := make([]byte, unix.PathMax)
		length, err := unix.Readlinkat(int(handle.Fd()), "", target)
		if err != nil {
			return entry{}, err
		}
		e.Digest = fmt.Sprintf("%x", sha256.Sum256(target[:length]))
	case unix.S_IFREG:
		e.Size = st.Size
		e.Digest, err = digestOf(handle, st.Size)
	}
	return e, err
}

func digestOf(handle *os.File, size int64) (string, error) {
	file, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", handle.Fd()), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()

	// A database may have opened a file of its image and not changed it yet. The kernel refuses a lease then, also for a mapping.
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK); errors.Is(err, unix.EAGAIN) {
		return "", errOpenForWriting
	}
	_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // A writer would wait for it. At worst it ends with the close.

	sum := sha256.New()
	_, err = io.Copy(sum, io.LimitReader(file, size+1)) // One more byte shows that it has grown.
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// has reports whether an entry has the content that the manifest says. Owners and modes do not count, since entrypoints set them.
// What cannot be read differs.
func (m manifest) has(name string, at place, st unix.Stat_t) bool {
	want, isListed := m[name]
	if !isListed || want.kind() != st.Mode&unix.S_IFMT {
		return false
	}
	if want.kind() == unix.S_IFREG && want.Size != st.Size {
		return false
	}

	found, err := describe(at)
	return err == nil && found.kind() == want.kind() && found.Digest == want.Digest
}

// hasAll is has for an entry and all below it.
func (m manifest) hasAll(name string, at place) bool {
	return walk(name, at, func(name string, at place, st unix.Stat_t) error {
		if !m.has(name, at, st) {
			return ErrStays
		}
		return nil
	}) == nil
}

// isMountPoint reports whether the runtime may have made an entry.
func (v Volume) isMountPoint(name string, st unix.Stat_t) bool {
	kind := st.Mode & unix.S_IFMT
	isBlank := kind == unix.S_IFDIR || kind == unix.S_IFREG && st.Size == 0
	return isBlank && leadsTo(name, v.MountPoints)
}

// compare fails unless a tree has exactly the entries of a manifest, and perhaps mount points. It returns the latter.
func (v Volume) compare(root string, want manifest) (mountPoints manifest, _ error) {
	mountPoints = manifest{}
	found := 0
	err := walkTree(root, func(name string, at place, st unix.Stat_t) error {
		if want.has(name, at, st) {
			found++
			return nil
		}
		if _, isListed := want[name]; isListed || !v.isMountPoint(name, st) {
			return fmt.Errorf("%s was written", name)
		}
		return mountPoints.add(name, at, st)
	})
	if err == nil && found < len(want) {
		err = errors.New("a file was deleted")
	}
	return mountPoints, err
}
