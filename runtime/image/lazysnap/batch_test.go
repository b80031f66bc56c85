package lazysnap

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	"github.com/containerd/errdefs"
)

// prepareTogether prepares snapshots of which only the last is needed yet. It checks that each has a directory of its own, as recorded.
func (f *fixture) prepareTogether(parents map[string]string) map[string]error {
	errs, made := map[string]error{}, map[string][]mount.Mount{}
	var mu sync.Mutex
	var all sync.WaitGroup
	var needed chan struct{}
	for key, parent := range parents {
		needed = make(chan struct{})
		ctx := NeededAt(namespaces.WithNamespace(f.t.Context(), "test"), needed)
		all.Go(func() {
			mounts, err := f.d.Prepare(ctx, key, parent)
			mu.Lock()
			defer mu.Unlock()
			if errs[key] = err; err == nil {
				made[key] = mounts
			}
		})
	}
	synctest.Wait()
	close(needed)
	all.Wait()
	for key, mounts := range made {
		recorded, err := f.d.Mounts(f.ctx, key)
		f.ok(err)
		if workDir(recorded[0]) != workDir(mounts[0]) {
			f.t.Fatalf("%s was given %v, and has %v", key, mounts, recorded)
		}
		f.ok(os.Mkdir(filepath.Join(workDir(mounts[0]), "taken"), 0o700))
	}
	return errs
}

func TestBatchCommitsOnce(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		errs := f.prepareTogether(map[string]string{"a": "layer", "b": "layer", "c": "layer"})
		if err := errors.Join(errs["a"], errs["b"], errs["c"]); err != nil || f.commits != 1 {
			t.Fatalf("%d commits: %v", f.commits, err)
		}
	})
}

func TestFailureInBatchSpoilsNoOther(t *testing.T) {
	for range 8 { // in several orders
		run(t, func(t *testing.T, f *fixture) {
			errs := f.prepareTogether(map[string]string{"a": "layer", "b": "layer", "first": "layer", "orphan": "gone"})
			if errors.Join(errs["a"], errs["b"]) != nil || !errdefs.IsAlreadyExists(errs["first"]) || !errdefs.IsNotFound(errs["orphan"]) {
				t.Fatal(errs)
			}
		})
	}
}

func TestBatchOnFullDisk(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		parents := map[string]string{"a": "layer", "b": "layer", "c": "layer"}
		for _, f.full = range []error{errors.New("full"), nil} {
			for key, err := range f.prepareTogether(parents) {
				if !errors.Is(err, f.full) {
					t.Fatalf("%s: %v, want %v", key, err, f.full)
				}
			}
		}
	})
}

func TestWaitForBatchIsBounded(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		begun := time.Now()
		_, err := f.d.Prepare(NeededAt(namespaces.WithNamespace(t.Context(), "test"), make(chan struct{})), "a", "layer")
		if took := time.Since(begun); err != nil || took != maxWait {
			t.Fatalf("after %v: %v", took, err)
		}
	})
}
