package destination

import (
	"io/fs"
	"os"
	"path/filepath"
)

const cacheDir = "cache"

// Tests have their own.
var (
	// maxCacheBytes bounds what the cache keeps between runs.
	maxCacheBytes int64 = 512 << 20
	// cacheNeedsFree leaves the last room on a disk to the apps. With less, restic runs without a cache.
	cacheNeedsFree int64 = 2 << 30
)

// openCache returns restic's arguments for the node's cache, and a function to call after the run. Without a cache, each run downloads every
// snapshot's description. A cache that cannot be used is no error: it only saves requests.
func (r *Restic) openCache(wanted bool) (args []string, release func()) {
	without := []string{"--no-cache"}
	if !wanted || r.Dir == "" || os.MkdirAll(r.Dir, 0o700) != nil {
		return without, func() {}
	}
	if freeBytes(r.Dir) < cacheNeedsFree {
		trimCache(r.Dir, 0)
		return without, func() {}
	}
	inUse, err := lockCache(r.Dir, sharedLock)
	if err != nil {
		return without, func() {}
	}
	release = func() {
		inUse.Close()
		trimCache(r.Dir, maxCacheBytes)
	}
	return []string{"--cache-dir", filepath.Join(r.Dir, cacheDir), "--cleanup-cache"}, release
}

// lockCache keeps trimCache from deleting files under a restic that runs.
func lockCache(dir string, kind lockKind) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := tryLockFile(f, kind); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// trimCache empties a cache that is larger than limit. If it is in use, that is left to the run that ends last.
func trimCache(dir string, limit int64) {
	cache := filepath.Join(dir, cacheDir)
	if treeBytes(cache) <= limit {
		return
	}
	unused, err := lockCache(dir, exclusiveLock)
	if err != nil {
		return
	}
	defer unused.Close()
	_ = os.RemoveAll(cache)
}

func treeBytes(dir string) (total int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			total += info.Size()
		}
		return nil
	})
	return total
}
