package images

import (
	"slices"
	"strings"
	"testing"
)

func TestSaveTakesAllTagsOfARepository(t *testing.T) {
	w := newWorld(t)
	w.importImage("app:1", nil, "f", "1")
	w.importImage("app:2", nil, "f", "2")
	id := w.importImage("other:1", nil, "f", "3")[len("sha256:"):][:12]
	for ref, want := range map[string]string{"app": "app:1 app:2", "app:2": "app:2", id: id} {
		got, err := w.namesToSave(t.Context(), ref)
		if slices.Sort(got); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, %v", ref, got, err)
		}
	}
}
