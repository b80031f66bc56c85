package lazysnap

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/containerd/containerd/v2/core/metadata"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/storage"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	"github.com/containerd/containerd/v2/plugins/snapshots/overlay"
	bolt "go.etcd.io/bbolt"
)

// fixture is a store with the committed snapshot "layer", which has had a child.
type fixture struct {
	*bolt.DB
	t       *testing.T
	ctx     context.Context
	d       snapshots.Snapshotter
	commits int
	full    error // fails commits
}

func (f *fixture) Update(fn func(*bolt.Tx) error) error {
	return f.DB.Update(func(tx *bolt.Tx) error {
		f.commits++
		return errors.Join(fn(tx), f.full)
	})
}

func (f *fixture) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func run(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f, root := &fixture{t: t, ctx: namespaces.WithNamespace(t.Context(), "test")}, t.TempDir()
		store, err := storage.NewMetaStore(filepath.Join(root, "o.db"))
		f.ok(err)
		backend, err := overlay.NewSnapshotter(filepath.Join(root, "o"), overlay.WithMetaStore(MetaStore{store}))
		f.ok(err)
		defer backend.Close()
		f.DB, err = bolt.Open(filepath.Join(root, "db"), 0o600, nil)
		f.ok(err)
		defer f.Close()
		db := metadata.NewDB(f, nil, map[string]snapshots.Snapshotter{"o": Measured(backend.(Overlay), MetaStore{store})})
		f.d = Batched(db, "o", MetaStore{store}, new(sync.RWMutex))
		f.unpack()
		_, err = f.d.Prepare(f.ctx, "first", "layer")
		f.ok(err)
		f.commits = 0
		test(t, f)
	})
}

func (f *fixture) unpack() {
	_, err := f.d.Prepare(f.ctx, "unpacking", "")
	f.ok(errors.Join(err, f.d.Commit(f.ctx, "layer", "unpacking")))
}

// TestLeftoverOnFullDisk: it stays where it is until it can be recorded.
func TestLeftoverOnFullDisk(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		short := t.TempDir()
		f.ok(os.MkdirAll(filepath.Join(short, "1/fs/file"), 0o700))
		f.ok(os.WriteFile(filepath.Join(short, "1", infoFile), []byte(`{"Kind":"Active","Name":"c","Parent":"layer"}`), 0o600))
		f.full = errors.New("full")
		for range 3 {
			if err := RecordLeftovers(f.ctx, f.d, short); !errors.Is(err, f.full) {
				t.Fatalf("RecordLeftovers: %v", err)
			}
		}
		f.full = nil
		f.ok(RecordLeftovers(f.ctx, f.d, short))
		mounts, err := f.d.Mounts(f.ctx, "c")
		f.ok(err)
		_, err = os.Stat(filepath.Join(workDir(mounts[0]), "../fs/file"))
		f.ok(err)
	})
}
