package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
)

const (
	// maxDepth bounds the nesting: each level holds two descriptors.
	maxDepth = 1024
	// settleTime is longer than the coarsest tick of a file's times. What has changed more recently may change again and keep its time.
	settleTime = 2 * time.Second
)

// tree is one source with its copy. It walks by handles: who writes to the source meanwhile cannot lead it elsewhere.
type tree struct {
	Options
	from, to *os.File
	root     entry
	// pool has one copy of each regular file, by inode. The tree links to them, so hard links and renames need no care.
	pool  *os.File
	files map[inode]*file

	timed  bool // see isTimed
	clones bool // it has reflinks, as far as is known
	round  int
	still  bool // nothing writes during this round
}

type inode struct{ dev, ino uint64 }

func inodeOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

// version is what a file was when it was copied. The zero value matches nothing.
type version struct {
	ctime   unix.Timespec // programs set mtime as they like
	size    int64
	settled bool
}

func versionOf(st *unix.Stat_t, timed bool) version {
	return version{st.Ctim, st.Size, timed && time.Since(time.Unix(st.Ctim.Unix())) > settleTime}
}

func (v version) matches(st *unix.Stat_t) bool {
	return v.settled && v.ctime == st.Ctim && v.size == st.Size
}

// entry is a name in the copy.
type entry struct {
	inode
	kind     uint32
	version  version           // of all but regular files
	children map[string]*entry // of a directory
	round    int               // in which the source had it last
}

func openTree(s Source, o Options) (_ *tree, err error) {
	t := &tree{Options: o, files: map[inode]*file{}, clones: true}
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	pool, err := os.MkdirTemp(o.Spool, "pool-")
	if err == nil {
		err = os.Mkdir(s.To, 0o700)
	}
	if err != nil {
		return nil, err
	}
	for path, f := range map[string]**os.File{s.From: &t.from, s.To: &t.to, pool: &t.pool} {
		if *f, err = os.OpenFile(path, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0); err != nil {
			return nil, err
		}
	}
	t.timed, err = isTimed(t.from)
	return t, err
}

// isTimed reports whether the file system of a directory moves a file's time at a write through mmap.
func isTimed(dir *os.File) (bool, error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd(dir), &fs); err != nil {
		return false, fmt.Errorf("file system of %s: %w", dir.Name(), err)
	}
	return fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC || fs.Type == unix.BTRFS_SUPER_MAGIC, nil
}

func (t *tree) close() {
	for _, f := range []*os.File{t.from, t.to, t.pool} {
		_ = f.Close() // also for nil
	}
}

func fd(f *os.File) int { return int(f.Fd()) }

func openAt(dir *os.File, name string, flags int) (*os.File, error) {
	n, err := unix.Openat(fd(dir), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(n), name), nil
}

func procPath(f *os.File) string { return "/proc/self/fd/" + strconv.Itoa(fd(f)) }

// errReplaced says that another file has taken a name meanwhile.
var errReplaced = errors.New("it was replaced")

func vanished(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) || errors.Is(err, errReplaced)
}

// pass brings the copy up to date. One that is cut short leaves a state from which the next can go on.
func (t *tree) pass(ctx context.Context, still bool) error {
	t.round++
	t.still = still
	from, err := openAt(t.from, ".", unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer from.Close()
	return t.directory(ctx, t.to, from, &t.root, 0)
}

func (t *tree) directory(ctx context.Context, to, from *os.File, dir *entry, depth int) error {
	if depth > maxDepth {
		return errkind.Invalid("directories are nested deeper than %d", maxDepth)
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd(from), &st); err != nil {
		return err
	}
	now := versionOf(&st, t.timed)
	names, err := from.Readdirnames(-1)
	if err != nil {
		return err
	}
	if dir.children == nil {
		dir.children = map[string]*entry{}
	}
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := t.entry(ctx, to, from, dir, name, depth)
		if err != nil && (t.still || !vanished(err)) {
			return fmt.Errorf("%.100q: %w", name, err)
		}
	}
	for name, e := range dir.children {
		if e.round != t.round {
			if err := dir.remove(to, name); err != nil {
				return err
			}
		}
	}
	if dir.version.matches(&st) {
		return nil
	}
	if err := setAttributes(to, from, &st); err != nil { // last: making its entries has moved its time
		return err
	}
	dir.version = now
	return nil
}

// remove frees a name in the copy.
func (dir *entry) remove(to *os.File, name string) error {
	dir.version = version{}
	if dir.children[name] == nil {
		return nil
	}
	delete(dir.children, name)
	return os.RemoveAll(procPath(to) + "/" + name)
}

func (t *tree) entry(ctx context.Context, to, from *os.File, dir *entry, name string, depth int) error {
	var st unix.Stat_t
	if err := unix.Fstatat(fd(from), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	kind := st.Mode & unix.S_IFMT
	if kind == unix.S_IFSOCK {
		return nil // of a process
	}
	if kind == unix.S_IFREG {
		if err := t.update(ctx, from, name, &st); err != nil {
			return err
		}
	}
	e := dir.children[name]
	if e == nil || e.kind != kind || e.inode != inodeOf(&st) || kind != unix.S_IFREG && kind != unix.S_IFDIR && !e.version.matches(&st) {
		if err := dir.remove(to, name); err != nil {
			return err
		}
		e = &entry{inode: inodeOf(&st), kind: kind}
		if err := t.create(to, from, name, e, &st); err != nil {
			return err
		}
		dir.children[name] = e
	}
	if kind == unix.S_IFDIR {
		if err := t.descend(ctx, to, from, name, e, depth); err != nil {
			return err
		}
	}
	e.round = t.round
	return nil
}

func (t *tree) descend(ctx context.Context, to, from *os.File, name string, e *entry, depth int) error {
	source, err := openAt(from, name, unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer source.Close()
	copied, err := openAt(to, name, unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer copied.Close()
	return t.directory(ctx, copied, source, e, depth+1)
}

func (t *tree) create(to, from *os.File, name string, e *entry, st *unix.Stat_t) error {
	switch e.kind {
	case unix.S_IFDIR:
		return unix.Mkdirat(fd(to), name, 0o700)
	case unix.S_IFREG:
		return unix.Linkat(fd(t.pool), t.files[e.inode].name, fd(to), name, 0)
	}
	e.version = versionOf(st, t.timed)
	var err error
	if e.kind == unix.S_IFLNK {
		var target []byte
		if target, err = readLink(from, name); err == nil {
			err = unix.Symlinkat(string(target), fd(to), name)
		}
	} else {
		err = unix.Mknodat(fd(to), name, st.Mode, int(st.Rdev))
	}
	if err != nil {
		return err
	}
	return setAttributesAt(to, name, st)
}

func readLink(dir *os.File, name string) ([]byte, error) {
	target := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(fd(dir), name, target)
	if err != nil {
		return nil, errors.Join(errReplaced, err)
	}
	return target[:n], nil
}
