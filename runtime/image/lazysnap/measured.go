package lazysnap

import (
	"context"
	"fmt"

	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/storage"
)

type usageKey struct{}

// WithUsage marks the context of a Commit whose caller knows what the snapshot takes of the disk.
func WithUsage(ctx context.Context, u snapshots.Usage) context.Context {
	return context.WithValue(ctx, usageKey{}, u)
}

// Overlay is containerd's overlay snapshotter.
type Overlay interface {
	snapshots.Snapshotter
	snapshots.Cleaner
}

// Measured returns a snapshotter whose Commit records the usage in its context, if there is one. o itself would look at every file while
// both databases are locked, and no container could be created meanwhile. backend is the database of o.
func Measured(o Overlay, backend MetaStore) Overlay { return measured{o, backend} }

type measured struct {
	Overlay
	backend MetaStore
}

// Commit implements snapshots.Snapshotter.
func (m measured) Commit(ctx context.Context, name, key string, opts ...snapshots.Opt) error {
	usage, known := ctx.Value(usageKey{}).(snapshots.Usage)
	if !known {
		return m.Overlay.Commit(ctx, name, key, opts...)
	}
	return m.backend.WithTransaction(ctx, true, func(ctx context.Context) error {
		if _, err := storage.CommitActive(ctx, key, name, usage, opts...); err != nil {
			return fmt.Errorf("commit snapshot %s: %w", key, err)
		}
		return nil
	})
}
