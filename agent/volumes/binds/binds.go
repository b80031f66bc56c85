// Package binds remembers the paths of this node that tasks write to, each with an identity as a volume has. It writes nothing into them and
// deletes none: they are the user's.
package binds

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"skein/agent/statefile"
)

// State is what is at a path.
type State int

// The states.
const (
	Absent State = iota
	Empty
	Filled
	NoData // a socket, a device, or a file system that other nodes may have too
)

// Bind is a path as it is now.
type Bind struct {
	record
	State State
}

type record struct {
	ID         string
	Generation uint64
	// OwnDisk: it was on another file system than the root's. An empty directory on the root's is then the place where that is mounted.
	OwnDisk bool `json:",omitempty"`
}

const format = 1

type file struct {
	Format int
	Binds  map[string]record
}

// Table is the binds of one node. Its methods are safe for concurrent use.
type Table struct {
	file string

	mu    sync.Mutex
	paths map[string]record
}

// Open reads the table. Without its file the cluster misses the binds that it knows here, and asks a person.
func Open(path string, log *slog.Logger) *Table {
	var f file
	_, err := statefile.Read(path, func(b []byte) error {
		f = file{}
		return statefile.Decode(b, format, &f)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("read the list of binds", "path", path, "err", err)
	}
	t := &Table{file: path, paths: map[string]record{}}
	maps.Copy(t.paths, f.Binds)
	return t
}

// Paths lists the binds that have an identity.
func (t *Table) Paths() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.paths))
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

// inspect returns what is at a path, and whether that is on another file system than the root's.
func inspect(path string) (_ State, ownDisk bool, _ error) {
	var st, root unix.Stat_t
	var where unix.Statfs_t
	err := errors.Join(unix.Stat(path, &st), unix.Statfs(path, &where), unix.Stat("/", &root))
	switch kind := st.Mode & unix.S_IFMT; {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return Absent, false, nil
	case err != nil:
		return Absent, false, err
	case slices.Contains(shared, uint32(where.Type)), kind != unix.S_IFDIR && kind != unix.S_IFREG:
		return NoData, false, nil
	case kind == unix.S_IFREG:
		return Filled, st.Dev != root.Dev, nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return Absent, false, err
	}
	defer dir.Close()
	if _, err = dir.Readdirnames(1); errors.Is(err, io.EOF) {
		return Empty, st.Dev != root.Dev, nil
	}
	return Filled, st.Dev != root.Dev, err
}

// Look returns what is at a path. Data that is seen for the first time gets an identity.
func (t *Table) Look(path string) (Bind, error) {
	state, ownDisk, err := inspect(path)
	if err != nil {
		return Bind{}, fmt.Errorf("bind %s: %w", path, err)
	}
	if state == Absent || state == NoData {
		return Bind{State: state}, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r, known := t.paths[path]
	switch {
	case !known:
		r = record{ID: rand.Text(), Generation: 1, OwnDisk: ownDisk}
		err = t.set(path, &r)
	case r.OwnDisk && !ownDisk && state == Empty:
		return Bind{State: Absent}, nil
	}
	return Bind{r, state}, err
}

// Stamp gives a bind another identity.
func (t *Table) Stamp(path, id string, generation uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.set(path, &record{id, generation, t.paths[path].OwnDisk})
}

// Forget drops a bind from the table, and returns it.
func (t *Table) Forget(path string) (Bind, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := Bind{record: t.paths[path]}
	return b, t.set(path, nil)
}

func (t *Table) set(path string, r *record) error {
	next := maps.Clone(t.paths)
	if r == nil {
		delete(next, path)
	} else {
		next[path] = *r
	}
	b, err := json.Marshal(file{format, next})
	if err == nil {
		err = statefile.Write(t.file, b)
	}
	if err != nil {
		return fmt.Errorf("remember bind %s: %w", path, err)
	}
	t.paths = next
	return nil
}
