package volumes

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTakeOverFolder(t *testing.T) {
	withIDs := strings.NewReplacer("old.", strings.Repeat("a", 64)+".", "new.", strings.Repeat("b", 64)+".").Replace
	inherits := func(idle TaskFolder) bool { return idle.ImageID != strings.Repeat("a", 64) }

	for _, test := range []struct {
		name             string
		folders, mounted []string // the oldest first
		want             string   // where the file of task 9 of image "new" comes from
	}{
		{name: "the first task", want: "image"},
		{name: "the same image", folders: []string{"new.1"}, want: "new.1"},
		{name: "another image", folders: []string{"old.1"}, want: "image"},
		{name: "beside a running task", folders: []string{"new.1"}, mounted: []string{"new.1"}, want: "image"},
		{name: "a second attempt", folders: []string{"new.9"}, want: "new.9"},
		{name: "killed while copying or deleting", folders: []string{mark + "new", mark + "removed-x"}, want: "image"},
		{name: "not the folder of a task", folders: []string{"dump.bak"}, want: "image"},
		{name: "tasks that have ended together", folders: []string{"new.3", "new.1", "new.2", "old.4"}, want: "new.2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			makeFolder := func(dir string, changed int) {
				check(os.Mkdir(dir, 0o750))
				check(os.WriteFile(filepath.Join(dir, "file"), []byte(filepath.Base(dir)), 0o600))
				check(os.Chtimes(dir, time.Time{}, time.Unix(int64(changed), 0)))
			}

			store, err := New(t.TempDir(), slog.New(slog.DiscardHandler))
			check(err)
			_, _, err = store.Create(Volume{Name: "cache"})
			check(err)
			for i, folder := range test.folders {
				makeFolder(filepath.Join(store.Path("cache"), withIDs(folder)), i)
			}

			image := filepath.Join(t.TempDir(), "image")
			makeFolder(image, 0)
			src, err := os.Open(image)
			check(err)
			defer src.Close()

			var mounted []string
			for _, folder := range test.mounted {
				mounted = append(mounted, withIDs(folder))
			}
			own := withIDs("new.9")
			check(store.TakeOverFolder("cache", own, mounted, src, inherits))

			if got, err := os.ReadFile(filepath.Join(store.Path("cache"), own, "file")); string(got) != withIDs(test.want) {
				t.Errorf("the file is from %q (%v), want %q", got, err, test.want)
			}
			if left, err := os.ReadDir(store.Path("cache")); len(left) != 1+len(test.mounted) {
				t.Errorf("the volume has %v (%v), want only the folders in use", left, err)
			}
		})
	}
}
