package build_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/bboltcachestorage"

	"skein/runtime/build"
	"skein/runtime/build/client"
)

func TestTrimDropsKeysOfDeletedResults(t *testing.T) {
	dir := t.TempDir()
	n := newNodeWith(t, dir, build.Config{MaxCacheBytes: 1})
	// Without a .dockerignore, the record that holds it has no size on tmpfs, and may rightly stay within the limit.
	n.must(t, files{"Dockerfile": "FROM scratch\nCOPY a /", "a": "content", ".dockerignore": "b"}, client.Options{Outputs: []string{"type=cacheonly"}})
	// BuildKit lets go of a build's results a moment after the build.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		left, err := n.Usage(t.Context())
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("%d records stay, error %v", len(left), err)
		}
		if err := n.Trim(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(left) == 0 {
			break
		}
	}
	n.close(t)

	found, _ := filepath.Glob(filepath.Join(dir, "*", "links.db"))
	if len(found) != 1 {
		t.Fatalf("databases of keys: %v", found)
	}
	keys, err := bboltcachestorage.NewStore(found[0])
	if err != nil {
		t.Fatal(err)
	}
	defer keys.Close()
	err = keys.Walk(func(key string) error {
		return keys.WalkResults(key, func(result solver.CacheResult) error {
			t.Errorf("the key %s still names the deleted result %s", key, result.ID)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
}
