package build_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/bboltcachestorage"

	"skein/runtime/build"
	"skein/runtime/build/client"
)

func TestCachedStepGainsNoLinksFromFurtherBuilds(t *testing.T) {
	few := linksAfter(t, 2)
	many := linksAfter(t, 6)
	if few == 0 || many != few {
		t.Errorf("the cache has %d links after 2 builds, and %d after 6", few, many)
	}
}

// linksAfter builds one step from changing contexts, and counts the links between the keys of the cache.
func linksAfter(t *testing.T, builds int) (links int) {
	dir := t.TempDir()
	n := newNodeWith(t, dir, build.Config{})
	for i := range builds {
		context := files{"Dockerfile": "FROM scratch\nCOPY a /", "a": "content", "unused": fmt.Sprint(i)}
		n.must(t, context, client.Options{Outputs: []string{"type=cacheonly"}})
	}
	n.close(t)

	keys, err := bboltcachestorage.NewStore(filepath.Join(dir, "build", "links.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer keys.Close()
	err = keys.Walk(func(key string) error {
		return keys.WalkLinksAll(key, func(string, solver.CacheInfoLink) error {
			links++
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return links
}
