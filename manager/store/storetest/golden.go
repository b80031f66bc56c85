package storetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/manager/store"
)

// GoldenReleases names the folders in manager/store/testdata that hold a document of each collection of a release, with every field set.
var GoldenReleases = []string{
	"release-0.9.0", "release-0.10.0", "release-0.11.0", "release-0.12.0",
	"release-0.13.0", "release-0.14.0", "release-0.15.0", "release-0.16.0",
}

// CheckGolden fails the test unless today's type of a collection keeps every field of the documents that releases have written.
// Most of these types are private, so the package that owns the collection calls it. migrated names the fields that only
// package migrate still reads.
func CheckGolden[T any](t *testing.T, collection store.Collection[T], migrated ...string) {
	t.Helper()
	found := false
	for _, release := range GoldenReleases {
		err := restoreGolden(t, release).View(func(tx store.ReadTx) {
			for _, doc := range collection.List(tx, "") {
				found = true
				id := collection.ID(doc.Name)
				recorded := parseJSON(t, tx.Document(id).Json)
				rewritten := parseJSON(t, collection.Put(doc.Name, doc.Value).GetPutDocument().Json)
				for _, field := range lostFields(id, recorded, rewritten) {
					if slices.Contains(migrated, field[strings.LastIndex(field, ".")+1:]) {
						continue
					}
					t.Errorf("%s wrote %s, which %T loses or changes: stored fields may only be added", release, field, doc.Value)
				}
			}
		})
		if err != nil {
			t.Errorf("%s: %v", release, err)
		}
	}
	if !found {
		t.Errorf("no release wrote a document of the collection %q: a released collection must keep its name", collection)
	}
}

func restoreGolden(t *testing.T, release string) *store.Store {
	t.Helper()
	snapshot, err := os.ReadFile(filepath.Join(moduleRoot(t), "manager/store/testdata", release, "snapshot"))
	if err != nil {
		t.Fatal(err)
	}
	restored := store.New(nil)
	if err := restored.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatalf("%s: %v", release, err)
	}
	return restored
}

// moduleRoot searches upwards from the folder of the package under test.
func moduleRoot(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("no go.mod above the working directory: run this test inside the repository")
		}
		dir = filepath.Dir(dir)
	}
}

func parseJSON(t *testing.T, text []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // A float64 would hide a change in the last digits of a large number.
	if err := decoder.Decode(&value); err != nil {
		t.Fatal(err)
	}
	return value
}

// lostFields returns the paths of the recorded JSON values that are missing or different after a rewrite. New fields are allowed.
func lostFields(path string, recorded, rewritten any) (lost []string) {
	switch recorded := recorded.(type) {
	case nil:
		// There was no value to lose.
	case map[string]any:
		object, isObject := rewritten.(map[string]any)
		if !isObject {
			return []string{path}
		}
		for _, key := range slices.Sorted(maps.Keys(recorded)) {
			lost = append(lost, lostFields(path+"."+key, recorded[key], object[key])...)
		}
	case []any:
		list, _ := rewritten.([]any)
		if len(list) != len(recorded) {
			return []string{path}
		}
		for i := range recorded {
			lost = append(lost, lostFields(fmt.Sprintf("%s[%d]", path, i), recorded[i], list[i])...)
		}
	default:
		if recorded != rewritten {
			return []string{path}
		}
	}
	return lost
}
