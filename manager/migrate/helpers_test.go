package migrate

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// putDocument stores JSON as it is. The id is COLLECTION/NAME.
func putDocument(t *testing.T, s *store.Store, id, text string) {
	t.Helper()
	storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutDocument{PutDocument: &api.Document{Id: id, Json: []byte(text)}}})
}

// storedDocument returns the JSON of a document, or "" if there is none.
func storedDocument(t *testing.T, s *store.Store, id string) (text string) {
	t.Helper()
	if err := s.View(func(tx store.ReadTx) { text = string(tx.Document(id).GetJson()) }); err != nil {
		t.Fatal(err)
	}
	return text
}

// wantDocument compares a document with JSON, whatever the order of its fields. "" stands for no document.
func wantDocument(t *testing.T, s *store.Store, id, want string) {
	t.Helper()
	got := storedDocument(t, s, id)
	if !reflect.DeepEqual(parseJSON(t, got), parseJSON(t, want)) {
		t.Errorf("%s is\n%s\nwant\n%s", id, got, want)
	}
}

func parseJSON(t *testing.T, text string) (value any) {
	t.Helper()
	if text == "" {
		return nil
	}

	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber() // A float64 would hide a change in the last digits of a large number.
	if err := decoder.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

// runTwice runs a step, and fails the test if it would change anything when it ran again.
func runTwice(t *testing.T, s *store.Store, st step) {
	t.Helper()
	if err := runSteps(t.Context(), s, []step{st}); err != nil {
		t.Fatal(err)
	}

	err := s.View(func(tx store.ReadTx) {
		for _, object := range st.objects(tx) {
			if changes := st.changes(tx, object); len(changes) > 0 {
				t.Errorf("a second run of %s changes %s again: %v", st.name, object, changes)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
