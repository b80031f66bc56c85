package files

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestAddedSearch(t *testing.T) {
	built := time.Now().Add(-time.Hour)
	write := func(t *testing.T, name, content string, modified time.Time) {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(name, modified, modified); err != nil { // A zero time changes nothing.
			t.Fatal(err)
		}
	}
	open := func(t *testing.T, name string) *os.File {
		f, err := os.OpenFile(name, unix.O_PATH, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}

	// The image has /app/seed.db.
	for _, test := range []struct {
		name     string
		files    string // in the volume
		content  string
		modified time.Time
		subpath  string
		link     string // to the image's folder
		want     string
	}{
		{name: "an empty volume"},
		{name: "the image's file", files: "seed.db", content: "seed", modified: built},
		{name: "that file, changed in place", files: "seed.db", content: "rows", want: "/app/seed.db"},
		{name: "that file, grown and moved here", files: "seed.db", content: "more rows", modified: built.Add(time.Minute), want: "/app/seed.db"},
		{name: "a deep upload", files: "a/b/photo.jpg", want: "/app/a/b/photo.jpg"},
		{name: "many uploads", files: "1 2 3 4 5", want: "/app/1 /app/2 /app/3"},
		{name: "a folder that is skipped", files: "skipped/a"},
		{name: "a link that leads out", link: "out"},
		{name: "a subpath", files: "a/1 b/2", subpath: "/b", want: "/app/2"},
		{name: "a subpath that is missing", files: "a/1", subpath: "/b"},
		{name: "a single file", files: "one", subpath: "/one", want: "/app"},
	} {
		t.Run(test.name, func(t *testing.T) {
			image, volume := t.TempDir(), t.TempDir()
			write(t, image+"/app/seed.db", "seed", built)
			for name := range strings.FieldsSeq(test.files) {
				write(t, filepath.Join(volume, name), test.content, test.modified)
			}
			if test.link != "" {
				if err := os.Symlink(image, filepath.Join(volume, test.link)); err != nil {
					t.Fatal(err)
				}
			}

			search := AddedSearch{Path: "/app", Skips: func(name string, _ bool) bool { return name == "/app/skipped" }}
			got, err := search.In(t.Context(), open(t, volume), test.subpath, Layers{lower: open(t, image)})
			if err != nil || strings.Join(got, " ") != test.want {
				t.Errorf("got %q, %v, want %q", got, err, test.want)
			}
		})
	}
}
