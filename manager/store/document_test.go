package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store"
)

type note struct{ Text string }

const notes store.Collection[note] = "notes"

func TestDocuments(t *testing.T) {
	c := newCluster(t)
	c.do(putCluster(&api.ClusterRecord{Id: "c1", FeatureLevel: api.LevelDeploys - 1}))
	for _, change := range []*api.Change{notes.Put("a", note{}), notes.Delete("a"), notes.Expect("a", 0)} {
		if err := c.try(change); !errdefs.IsFailedPrecondition(err) { // as a manager that does not know them refuses them
			t.Errorf("%v below the level: %v", change, err)
		}
	}
	c.do(putCluster(&api.ClusterRecord{Id: "c1", FeatureLevel: api.LevelDeploys}))
	c.do(notes.Put("b", note{"2"}), notes.Put("a", note{"1"}), store.Collection[note]("notes2").Put("c", note{}))
	version := c.Version()
	c.do(notes.Put("a", note{"1"}))
	if err := c.try(notes.Delete("b"), notes.Expect("a", version+1)); !errdefs.IsConflict(err) {
		t.Errorf("another version: %v", err)
	}
	if err := c.try(notes.Put("a", note{strings.Repeat("x", store.MaxDocumentBytes)})); !errdefs.IsInvalidArgument(err) {
		t.Errorf("too large: %v", err)
	}
	c.View(func(tx store.ReadTx) {
		want := []store.Document[note]{{Name: "a", Version: version, Value: note{"1"}}, {Name: "b", Version: version, Value: note{"2"}}}
		if got := notes.List(tx, ""); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
