// Package lazysnap wraps containerd's snapshotter so that containers wait less for the disk: each commit in one of its two databases takes
// two syncs. The databases keep their schema. Used by runtime/image and agent/engine.
package lazysnap

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/metadata"
	"github.com/containerd/containerd/v2/core/metadata/boltutil"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/storage"
	bolt "go.etcd.io/bbolt"
)

// maxWait bounds the wait for a batch, during which the caller keeps names of images from changing.
const maxWait = 200 * time.Millisecond

type (
	neededKey struct{}
	sharedKey struct{}
)

// NeededAt marks the context of a Prepare that may wait for others until needed is closed, at most 200 ms.
func NeededAt(ctx context.Context, needed <-chan struct{}) context.Context {
	return context.WithValue(ctx, neededKey{}, needed)
}

// MetaStore is the overlay snapshotter's own database, in which the calls of a batch share one transaction.
type MetaStore struct{ *storage.MetaStore }

// WithTransaction implements overlay.MetaStore.
func (m MetaStore) WithTransaction(ctx context.Context, writable bool, fn storage.TransactionCallback) error {
	if ctx.Value(sharedKey{}) != nil {
		return fn(ctx)
	}
	return m.MetaStore.WithTransaction(ctx, writable, fn)
}

// Batched returns a snapshotter of db whose Prepare commits once, and together with all calls that wait (see NeededAt). backend is the
// database of the snapshotter. Every garbage collection must hold collecting.
func Batched(db *metadata.DB, name string, backend MetaStore, collecting *sync.RWMutex) snapshots.Snapshotter {
	return &batcher{oneCommit: oneCommit{db.Snapshotter(name), db, collecting}, backend: backend}
}

type batcher struct {
	oneCommit
	backend MetaStore

	mu      sync.Mutex
	waiting []*call
}

// call is a Prepare that waits for its batch.
type call struct {
	ctx         context.Context
	key, parent string
	opts        []snapshots.Opt
	done        chan struct{}
	mounts      []mount.Mount // nil: the batch did not make it
}

// Prepare implements snapshots.Snapshotter. If anything in a batch fails, each call tries alone and gets its own error.
func (b *batcher) Prepare(ctx context.Context, key, parent string, opts ...snapshots.Opt) ([]mount.Mount, error) {
	if needed, ok := ctx.Value(neededKey{}).(<-chan struct{}); ok && parent != "" {
		c := &call{ctx: ctx, key: key, parent: parent, opts: opts, done: make(chan struct{})}
		b.mu.Lock()
		b.waiting = append(b.waiting, c)
		b.mu.Unlock()
		select {
		case <-c.done:
		case <-needed:
		case <-time.After(maxWait):
		}
		b.run(b.takeWith(c))
		<-c.done
		if c.mounts != nil {
			return c.mounts, nil
		}
	}
	return b.oneCommit.Prepare(ctx, key, parent, opts...)
}

// takeWith returns all waiting calls, or none if another batch has c already.
func (b *batcher) takeWith(c *call) (calls []*call) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(b.waiting, c) {
		calls, b.waiting = b.waiting, nil
	}
	return calls
}

func (b *batcher) run(calls []*call) {
	failed := true
	if len(calls) > 1 && b.collecting.TryRLock() { // see oneCommit.Prepare
		failed = b.db.Update(func(tx *bolt.Tx) error { return b.prepareAll(tx, calls) }) != nil
		b.collecting.RUnlock()
	}
	for _, c := range calls {
		if failed {
			c.mounts = nil
		}
		close(c.done)
	}
}

// prepareAll makes all snapshots in one transaction of the backend, or none.
func (b *batcher) prepareAll(tx *bolt.Tx, calls []*call) error {
	shared, inner, err := b.backend.TransactionContext(context.WithValue(context.Background(), sharedKey{}, true), true)
	if err != nil {
		return err
	}
	defer func() { _ = inner.Rollback() }() // fails after a commit
	for _, c := range calls {
		ctx := boltutil.WithTransaction(withValues{c.ctx, shared}, tx)
		if c.mounts, err = b.Snapshotter.Prepare(ctx, c.key, c.parent, c.opts...); err != nil {
			break
		}
	}
	if err == nil {
		err = inner.Commit()
	}
	for _, c := range calls {
		if err != nil && c.mounts != nil { // its number will be given again
			_ = os.RemoveAll(filepath.Dir(workDir(c.mounts[0]))) // else the next Open does
		}
	}
	return err
}

// withValues is a context with the values of another one too: the key of the backend's transaction is private.
type withValues struct {
	context.Context
	more context.Context
}

// Value implements context.Context.
func (c withValues) Value(key any) any {
	if v := c.more.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}
