package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

type note struct{ Text string }

const notes store.Collection[note] = "notes"

func TestDocuments(t *testing.T) {
	c := newCluster(t)
	c.do(putCluster(&api.ClusterRecord{Id: "c1", FeatureLevel: store.LevelDocuments - 1}))
	for _, change := range []*api.Change{notes.Put("a", note{}), notes.Delete("a"), notes.Expect("a", 0)} {
		if err := c.try(change); !errdefs.IsFailedPrecondition(err) { // as a manager that does not know them refuses them
			t.Errorf("%v below the level: %v", change, err)
		}
	}
	c.do(putCluster(&api.ClusterRecord{Id: "c1", FeatureLevel: store.LevelDocuments}))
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

func TestUndecodableDocument(t *testing.T) {
	s := storetest.NewCluster(t, nil)
	other := store.Collection[map[string]any]("notes").Put("bad", map[string]any{"Text": 7})
	storetest.Commit(t, s, notes.Put("good", note{"1"}), other)
	version := s.Version()
	check := func(what string, err error) {
		t.Helper()
		for _, want := range []string{`"bad"`, "collection notes", "cannot unmarshal number", "restore a backup"} {
			if !errdefs.IsDataLoss(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want an error with %q", what, err, want)
			}
		}
	}
	check("Get", s.View(func(tx store.ReadTx) { t.Errorf("went on with %v", notes.Get(tx, "bad")) }))
	check("List", s.View(func(tx store.ReadTx) { t.Errorf("went on with %v", notes.List(tx, "")) }))
	_, err := s.Update(t.Context(), func(tx store.WriteTx) error {
		tx.Add(notes.Delete("good"))
		tx.Add(notes.Put("bad", notes.Get(tx, "bad").Value))
		return nil
	})
	check("Update", err)
	if s.Version() != version {
		t.Error("an update that met it was written")
	}
	_, err = s.Update(t.Context(), func(tx store.WriteTx) error {
		check("Try", store.Try(func() { notes.Get(tx, "bad") }))
		tx.Add(notes.Put("good", note{notes.Get(tx, "good").Value.Text + "2"}))
		return nil
	})
	if err != nil || s.Version() == version {
		t.Errorf("an update that skipped it was not written: %v", err)
	}
}

func TestTryPassesOtherPanicsOn(t *testing.T) {
	defer func() {
		if p := recover(); p != "broken" {
			t.Errorf("recovered %v", p)
		}
	}()
	t.Errorf("Try returned %v", store.Try(func() { panic("broken") }))
}
