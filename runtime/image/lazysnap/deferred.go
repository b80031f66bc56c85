// Package lazysnap wraps containerd's snapshotter so that containers wait less for the disk. Recording a snapshot and deleting it takes five
// commits in two databases, each with two syncs. The databases keep their schema. Used by runtime/image and agent/engine.
package lazysnap

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
)

const (
	// recordAfter bounds the time in which a version of Skein without this package would not find a snapshot after a crash.
	recordAfter = 3 * time.Second
	// maxParents is how many parents are remembered before all are forgotten.
	maxParents = 256
)

type shortLivedKey struct{}

// ShortLived marks the context of a Prepare whose snapshot may be removed soon, and need not survive a power loss. It must not be updated
// or committed.
func ShortLived(ctx context.Context) context.Context {
	return context.WithValue(ctx, shortLivedKey{}, true)
}

// Deferred is an overlay snapshotter that makes short-lived snapshots as plain directories. It records one in the databases after
// recordAfter, or when somebody asks for it by its key. Until then the garbage collector does not know of it: whoever deletes an image must
// look for its users with Walk. Safe for concurrent use.
type Deferred struct {
	snapshots.Snapshotter
	ctx  context.Context // has the namespace
	dir  string
	log  *slog.Logger
	work sync.WaitGroup // deletes files

	mu      sync.Mutex
	made    map[string]*snapshot // by key, also when they are recorded
	parents map[string]parent
}

// parent is what an earlier Prepare showed of a committed snapshot.
type parent struct {
	created time.Time // one that was unpacked again has other directories
	child   mount.Mount
}

// Open records the snapshots that an earlier process left in dir, which must be on the file system of those of inner.
func Open(ctx context.Context, inner snapshots.Snapshotter, dir string, log *slog.Logger) (*Deferred, error) {
	d := &Deferred{Snapshotter: inner, ctx: context.WithoutCancel(ctx), dir: dir, log: log, made: map[string]*snapshot{}, parents: map[string]parent{}}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return d, recordLeftovers(d.ctx, inner, dir)
}

// Prepare implements snapshots.Snapshotter. The first snapshot of a parent is recorded at once, which shows where the parent's layers are.
func (d *Deferred) Prepare(ctx context.Context, key, parentKey string, opts ...snapshots.Opt) ([]mount.Mount, error) {
	if err := d.record(key); err != nil {
		return nil, err
	}
	if ctx.Value(shortLivedKey{}) == nil || parentKey == "" {
		return d.Snapshotter.Prepare(ctx, key, parentKey, opts...)
	}
	below, err := d.Snapshotter.Stat(ctx, parentKey)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := d.Snapshotter.Stat(ctx, key); err == nil || d.made[key] != nil {
		return nil, errdefs.ErrAlreadyExists.WithMessage("snapshot " + key + " exists")
	}
	if p := d.parents[parentKey]; p.created.Equal(below.Created) {
		s, err := newSnapshot(d.dir, key, parentKey, opts)
		if err != nil {
			return nil, err
		}
		d.made[key], s.timer = s, time.AfterFunc(recordAfter, func() { d.recordOrWarn(key) })
		return []mount.Mount{s.mountLike(p.child)}, nil
	}
	mounts, err := d.Snapshotter.Prepare(ctx, key, parentKey, opts...)
	if err == nil {
		if len(d.parents) >= maxParents {
			clear(d.parents)
		}
		d.parents[parentKey] = parent{below.Created, mounts[0]}
	}
	return mounts, err
}

// record makes sure that the databases have the snapshot, if there is one of this key.
func (d *Deferred) record(key string) error {
	d.mu.Lock()
	s := d.made[key]
	d.mu.Unlock()
	if s == nil {
		return nil
	}
	return s.record(d.ctx, d.Snapshotter)
}

func (d *Deferred) recordOrWarn(key string) {
	if err := d.record(key); err != nil {
		d.log.Warn("cannot record a root filesystem; will retry when it is used", "key", key, "err", err)
	}
}

// Discard removes a snapshot that the databases do not have, and reports whether it was one. Call it before Remove.
func (d *Deferred) Discard(key string) (bool, error) {
	d.mu.Lock()
	s := d.made[key]
	d.mu.Unlock()
	if s == nil {
		return false, nil
	}
	unknown, err := s.discard()
	if err != nil {
		return false, err
	}
	s.timer.Stop()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.made, key)
	d.work.Go(func() {
		if err := os.RemoveAll(s.dir); err != nil {
			d.log.Warn("cannot delete a root filesystem; will retry at the next start", "key", key, "err", err)
		}
	})
	return unknown, nil
}

// Flush records all snapshots, and waits for the deletion of files.
func (d *Deferred) Flush() {
	d.mu.Lock()
	all := slices.Collect(maps.Values(d.made))
	d.work.Wait()
	d.mu.Unlock()
	for _, s := range all {
		s.timer.Stop()
		d.recordOrWarn(s.info.Name)
	}
}

// Walk implements snapshots.Snapshotter. Without filters it writes nothing, so that images can be removed from a full disk.
func (d *Deferred) Walk(ctx context.Context, fn snapshots.WalkFunc, filters ...string) error {
	if len(filters) > 0 {
		d.Flush()
		return d.Snapshotter.Walk(ctx, fn, filters...)
	}
	d.mu.Lock()
	made := maps.Clone(d.made)
	d.mu.Unlock()
	for _, s := range made {
		if err := fn(ctx, s.info); err != nil {
			return err
		}
	}
	return d.Snapshotter.Walk(ctx, func(ctx context.Context, i snapshots.Info) error {
		if made[i.Name] != nil {
			return nil
		}
		return fn(ctx, i)
	})
}

// Mounts implements snapshots.Snapshotter.
func (d *Deferred) Mounts(ctx context.Context, key string) ([]mount.Mount, error) {
	if err := d.record(key); err != nil {
		return nil, err
	}
	return d.Snapshotter.Mounts(ctx, key)
}

// Stat implements snapshots.Snapshotter.
func (d *Deferred) Stat(ctx context.Context, key string) (snapshots.Info, error) {
	if err := d.record(key); err != nil {
		return snapshots.Info{}, err
	}
	return d.Snapshotter.Stat(ctx, key)
}

// Usage implements snapshots.Snapshotter.
func (d *Deferred) Usage(ctx context.Context, key string) (snapshots.Usage, error) {
	if err := d.record(key); err != nil {
		return snapshots.Usage{}, err
	}
	return d.Snapshotter.Usage(ctx, key)
}
