package lazysnap

import (
	"context"
	"sync"

	"github.com/containerd/containerd/v2/core/metadata"
	"github.com/containerd/containerd/v2/core/metadata/boltutil"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	bolt "go.etcd.io/bbolt"
)

// oneCommit is a snapshotter of db whose Prepare commits to db once, not twice.
type oneCommit struct {
	snapshots.Snapshotter
	db         *metadata.DB
	collecting *sync.RWMutex
}

// Prepare implements snapshots.Snapshotter.
func (o oneCommit) Prepare(ctx context.Context, key, parent string, opts ...snapshots.Opt) (mounts []mount.Mount, err error) {
	// The transaction is opened before the snapshotter's lock is taken. Beside a collection, which wants that lock, this could deadlock.
	if _, open := boltutil.Transaction(ctx); open || !o.collecting.TryRLock() {
		return o.Snapshotter.Prepare(ctx, key, parent, opts...)
	}
	defer o.collecting.RUnlock()
	commitErr := o.db.Update(func(tx *bolt.Tx) error {
		ctx := boltutil.WithTransaction(ctx, tx)
		mounts, err = o.Snapshotter.Prepare(ctx, key, parent, opts...)
		// Each commit that failed has left a snapshot of this key and number in the other database. The next attempt takes the next number.
		for try := 0; errdefs.IsUnknown(err) && try < maxOrphans; try++ {
			mounts, err = o.Snapshotter.Prepare(ctx, key, parent, opts...)
		}
		return nil // also after an error: a snapshot that exists was added to the lease
	})
	if commitErr != nil {
		return nil, commitErr
	}
	return mounts, err
}

const maxOrphans = 64
