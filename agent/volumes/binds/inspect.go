package binds

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// medium is a kind of file system. When one is not mounted, its paths are on one that comes earlier in this list.
type medium int

const (
	rootDisk medium = iota
	ownDisk
	share
)

// sight is what is at a path, and where. An absent path is on the medium on which it would be created.
type sight struct {
	state  State
	medium medium
}

// shared are the file systems whose files are not one node's, or are the kernel's. FUSE stands for GlusterFS, S3 and the like.
var shared = []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC,
	unix.V9FS_MAGIC, unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC, unix.OCFS2_SUPER_MAGIC, gfs2Magic, lustreMagic, gpfsMagic,
	unix.PROC_SUPER_MAGIC, unix.SYSFS_MAGIC, unix.CGROUP_SUPER_MAGIC, unix.CGROUP2_SUPER_MAGIC}

const (
	gfs2Magic   = 0x01161970
	lustreMagic = 0x0bd00bd0
	gpfsMagic   = 0x47504653
)

func inspect(path string) (sight, error) {
	var where unix.Statfs_t
	_ = unix.Statfs(path, &where) // Unlike the open below, this sets off an automount.
	// All facts come from one handle, so that they are of one file system even while another is being mounted.
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	isAbsent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR)
	if isAbsent && path != filepath.Dir(path) {
		return inspectAbsent(path)
	}
	if err != nil {
		return sight{}, err
	}
	defer unix.Close(fd)
	var st, root unix.Stat_t
	if err := errors.Join(unix.Fstat(fd, &st), unix.Fstatfs(fd, &where), unix.Stat("/", &root)); err != nil {
		return sight{}, err
	}
	if slices.Contains(shared, uint32(where.Type)) {
		return sight{NoData, share}, nil
	}
	seen := sight{state: Filled}
	if st.Dev != root.Dev {
		seen.medium = ownDisk
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
	case unix.S_IFDIR:
		seen.state, err = stateOfDirectory(fd, path)
	default:
		seen.state = NoData
	}
	return seen, err
}

func inspectAbsent(path string) (sight, error) {
	if _, err := os.Readlink(path); err == nil {
		return sight{Absent, rootDisk}, nil // The place of a dangling link says nothing about that of its target.
	}
	parent, err := inspect(filepath.Dir(path))
	return sight{Absent, parent.medium}, err
}

func stateOfDirectory(handle int, path string) (State, error) {
	fd, err := unix.Openat(handle, ".", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return Absent, err
	}
	dir := os.NewFile(uintptr(fd), path)
	defer dir.Close()
	if _, err = dir.Readdirnames(1); errors.Is(err, io.EOF) {
		return Empty, nil
	}
	return Filled, err
}

// ErrNoAnswer is the error of a look at a share whose server is away.
var ErrNoAnswer = errors.New("its file system does not answer")

// answerTimeout is how long a look waits for a path that may be on a share.
const answerTimeout = 5 * time.Second

// inspectInTime gives up on a share that hangs. The system call cannot be cancelled, so further looks fail at once until it returns.
func (t *Table) inspectInTime(path string) (sight, error) {
	t.mu.Lock()
	_, hasRecord := t.paths[path]
	isLocal := hasRecord && !t.shares[path]
	earlier := t.hung[path]
	t.mu.Unlock()
	if isLocal {
		return t.inspect(path) // Data on a slow disk must not be reported as missing.
	}
	if earlier != nil {
		select {
		case <-earlier:
		default:
			return sight{}, ErrNoAnswer
		}
	}
	var seen sight
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		seen, err = t.inspect(path)
	}()
	select {
	case <-done:
		return seen, err
	case <-time.After(answerTimeout):
		t.mu.Lock()
		defer t.mu.Unlock()
		t.hung[path] = done
		return sight{}, ErrNoAnswer
	}
}
