package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// reserve keeps room on the log's disk, in a preallocated file. While less than its size is free beside it, the disk is nearly full: the
// leader hands over, or else lives on the file, a slice at a time. Whatever has filled the disk may take each slice at once, so the later
// ones go only to the log. The file grows back when there is room again.
type reserve struct {
	dir  string
	path string
	size int64
	free func() (int64, error)
	log  *slog.Logger

	mu          sync.Mutex
	held        int64 // bytes in the file
	nearlyFull  bool
	unsupported bool // the file system cannot preallocate, so free space is all there is
}

// These are shares of the reserve.
const (
	reserveSlices = 16
	// slicesForLog are not lent to the node for starting containers.
	slicesForLog = 8
	// slicesForRemovals are not spent on new tasks, so that a crash loop leaves the room to end it.
	slicesForRemovals = 4
	// slicesForRaft are left for elections.
	slicesForRaft = 1
)

func newReserve(cfg Config, log *slog.Logger) *reserve {
	r := &reserve{dir: cfg.Dir, path: filepath.Join(cfg.Dir, "reserve"), size: cfg.Reserve, free: cfg.FreeSpace, log: log}
	if r.size <= 0 {
		return r
	}

	if info, err := os.Stat(r.path); err == nil {
		r.held = info.Size()
	}
	if free, err := r.free(); err == nil && free >= r.size {
		r.refill()
	}
	return r
}

func (r *reserve) bytesOf(sliceCount int64) int64 { return sliceCount * max(r.size/reserveSlices, 1) }

// refill gives the file its full size. The caller holds r.mu.
func (r *reserve) refill() {
	err := allocate(r.path, os.O_CREATE, 0, r.size)
	switch {
	case err == nil:
		r.held = r.size
	case errors.Is(err, unix.EOPNOTSUPP):
		r.unsupported = true
	default:
		r.log.Warn("no reserve could be allocated for the raft log", "path", r.path, "bytes", r.size, "err", err)
		_ = os.Truncate(r.path, r.held) // The attempt may have taken all that was free.
	}
}

func allocate(path string, openFlags int, mode uint32, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|openFlags, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), mode, 0, size), f.Close())
}

// freeSlice shortens the file, and reports whether that has freed anything. The caller holds r.mu.
func (r *reserve) freeSlice() bool {
	if r.held == 0 {
		return false
	}
	r.held = max(r.held-r.bytesOf(1), 0)
	r.log.Error("disk full: the reserve of the raft log is in use", "path", r.path, "bytes_left", r.held)

	if r.held == 0 {
		return os.Remove(r.path) == nil
	}
	return os.Truncate(r.path, r.held) == nil
}

// releaseTo gives a slice to the file of the log; false when there was none.
func (r *reserve) releaseTo(logPath string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.freeSlice() {
		return false
	}

	// The log grows by a few pages at a time. Unless it takes the whole slice now, each of its writes would cost another.
	const blockBytes = 512
	var stat unix.Stat_t
	if unix.Stat(logPath, &stat) == nil {
		_ = allocate(logPath, 0, unix.FALLOC_FL_KEEP_SIZE, stat.Blocks*blockBytes+r.bytesOf(1)) // A part of it helps too.
	}
	return true
}

// check returns an error while the disk is nearly full.
func (r *reserve) check() error {
	if r.size <= 0 {
		return nil
	}
	free, err := r.free()
	if err != nil {
		return fmt.Errorf("look for free space of the raft log on %s: %w", r.dir, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()

	var missing int64
	if !r.unsupported {
		missing = max(r.size-r.held, 0)
	}
	if need := r.size + missing; free < need {
		if !r.nearlyFull {
			r.log.Error("disk nearly full: deploys are refused while this manager leads", "path", r.dir, "free_bytes", free, "reserve_bytes", need)
		}
		r.nearlyFull = true
		return errkind.Exhausted(`the disk of %s has %d MiB free, and a manager needs %d MiB for this: free some space with "skein system prune --all", or by scaling down or removing an app`,
			r.dir, free>>20, need>>20)
	}

	if missing > 0 {
		r.refill()
	}
	if r.nearlyFull {
		r.log.Info("the disk has room again: all writes are accepted", "path", r.dir, "free_bytes", free)
	}
	r.nearlyFull = false
	return nil
}

// spendOn reports whether a write may use the reserve of a nearly full disk.
func (r *reserve) spendOn(write item) bool {
	free, err := r.free()
	if err != nil || store.AddsLoad(write.req.ctx) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()

	left := free + r.held - int64(write.size)
	if !slices.ContainsFunc(write.txn.Changes, createsTasks) {
		return left >= r.bytesOf(slicesForRaft)
	}

	// A container needs some room to start.
	if free < r.bytesOf(1)/2 && r.held > r.bytesOf(slicesForLog) {
		r.freeSlice()
	}
	return left >= r.bytesOf(slicesForRemovals)
}

func createsTasks(change *api.Change) bool {
	return change.GetCreateTasks() != nil || change.GetPackedCreate() != nil
}

func freeSpace(dir string) (int64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return int64(st.Bavail) * st.Bsize, nil
}
