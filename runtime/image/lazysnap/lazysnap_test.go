package lazysnap

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/containerd/v2/core/metadata"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/core/snapshots/storage"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	"github.com/containerd/containerd/v2/plugins/snapshots/overlay"
	"github.com/containerd/errdefs"
	bolt "go.etcd.io/bbolt"
)

// fixture is a store with the committed snapshot "layer", which has had a child.
type fixture struct {
	*bolt.DB
	t       *testing.T
	ctx     context.Context
	d       *Deferred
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
		f, root := &fixture{t: t, ctx: ShortLived(namespaces.WithNamespace(t.Context(), "test"))}, t.TempDir()
		store, err := storage.NewMetaStore(filepath.Join(root, "o.db"))
		f.ok(err)
		backend, err := overlay.NewSnapshotter(filepath.Join(root, "o"), overlay.WithMetaStore(MetaStore{store}))
		f.ok(err)
		defer backend.Close()
		f.DB, err = bolt.Open(filepath.Join(root, "db"), 0o600, nil)
		f.ok(err)
		defer f.Close()
		db := metadata.NewDB(f, nil, map[string]snapshots.Snapshotter{"o": Measured(backend.(Overlay), MetaStore{store})})
		f.d, err = Open(f.ctx, Batched(db, "o", MetaStore{store}, new(sync.RWMutex)), filepath.Join(root, "short"), slog.Default())
		f.ok(err)
		f.unpack()
		f.prepare("first")
		f.commits = 0
		test(t, f)
		f.d.Flush()
	})
}

func (f *fixture) unpack() {
	_, err := f.d.Prepare(f.ctx, "unpacking", "")
	f.ok(errors.Join(err, f.d.Commit(f.ctx, "layer", "unpacking")))
}

// prepare returns the path of a file that it wrote into the new snapshot.
func (f *fixture) prepare(key string) string {
	mounts, err := f.d.Prepare(f.ctx, key, "layer", snapshots.WithLabels(map[string]string{"image": "i"}))
	f.ok(err)
	file := filepath.Join(workDir(mounts[0]), "../fs/file")
	f.ok(os.WriteFile(file, nil, 0o600))
	return file
}

func (f *fixture) wantRecorded(key string) {
	f.t.Helper()
	mounts, err := f.d.Snapshotter.Mounts(f.ctx, key)
	f.ok(err)
	_, err = os.Stat(filepath.Join(workDir(mounts[0]), "../fs/file"))
	f.ok(err)
	if info, _ := f.d.Snapshotter.Stat(f.ctx, key); info.Labels["image"] != "i" {
		f.t.Fatalf("labels of %s: %v", key, info.Labels)
	}
}

func (f *fixture) wantEmpty() {
	f.t.Helper()
	synctest.Wait()
	if left, _ := os.ReadDir(f.d.dir); len(left) > 0 {
		f.t.Fatalf("left: %v", left)
	}
}

func TestShortLifeCommitsNothing(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.prepare("c")
		seen := map[string]string{}
		f.ok(f.d.Walk(f.ctx, func(_ context.Context, i snapshots.Info) error { seen[i.Name] += i.Labels["image"]; return nil }))
		unknown, err := f.d.Discard("c")
		time.Sleep(2 * recordAfter)
		if err != nil || !unknown || f.commits != 0 || seen["c"] != "i" {
			t.Fatalf("Discard = %v, %v; %d commits; Walk saw %v", unknown, err, f.commits, seen)
		}
		f.wantEmpty()
	})
}

func TestRecordingKeepsFilesAndPaths(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for key, cause := range map[string]func(string){
			"age":     func(string) { time.Sleep(2 * recordAfter) },
			"flush":   func(string) { f.d.Flush() },
			"mounts":  func(key string) { _, _ = f.d.Mounts(f.ctx, key) },
			"restart": func(key string) { _, _ = f.d.Prepare(f.ctx, key, "layer") },
		} {
			file := f.prepare(key)
			cause(key)
			f.wantRecorded(key)
			_, err := os.Stat(file)
			f.ok(err)
			if unknown, err := f.d.Discard(key); unknown || err != nil {
				t.Fatalf("%s: Discard = %v, %v", key, unknown, err)
			}
			f.wantEmpty()
		}
		if f.commits != 4 {
			t.Fatalf("%d commits for 4 snapshots", f.commits)
		}
	})
}

func TestCrashWhileRecording(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		keys := []string{"untouched", "committed", "linked", "moved"}
		for steps, key := range keys {
			f.prepare(key)
			s := f.d.made[key]
			if delete(f.d.made, key); steps == 0 {
				continue
			}
			mounts, err := f.d.Snapshotter.Prepare(f.ctx, key, "layer", snapshots.WithLabels(s.info.Labels))
			f.ok(err)
			switch to := filepath.Dir(workDir(mounts[0])); key {
			case "linked":
				f.ok(errors.Join(os.Rename(to, s.dir+".link"), os.Symlink(to, to)))
			case "moved":
				f.ok(moveAndLink(s.dir, to))
			}
		}
		f.prepare("discarded")
		_, err := f.d.made["discarded"].discard()
		f.ok(err)
		f.d, err = Open(f.ctx, f.d.Snapshotter, f.d.dir, f.d.log)
		f.ok(err)
		for _, key := range keys {
			f.wantRecorded(key)
		}
		if _, err := f.d.Stat(f.ctx, "discarded"); !errdefs.IsNotFound(err) {
			t.Fatalf("a discarded snapshot is back: %v", err)
		}
		f.wantEmpty()
	})
}

func TestParentUnpackedAgainIsLookedUpAgain(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.ok(errors.Join(f.d.Remove(f.ctx, "first"), f.d.Remove(f.ctx, "layer")))
		time.Sleep(time.Second)
		f.unpack()
		f.prepare("c")
		f.wantRecorded("c")
	})
}

func TestFullDisk(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.prepare("c")
		f.full = errors.New("full")
		for range 3 {
			if err := f.d.record("c"); !errors.Is(err, f.full) {
				t.Fatalf("record: %v", err)
			}
		}
		f.full = nil
		f.ok(f.d.record("c"))
		f.wantRecorded("c")
	})
}
