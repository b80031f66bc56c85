package images

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/runtime/image"
)

// TestDamagedImageStore: the node gets a new store, and the files of containers stay where the warning says.
func TestDamagedImageStore(t *testing.T) {
	state := t.TempDir()
	root := filepath.Join(state, "images")
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	open := func() {
		t.Helper()
		s, err := OpenStore(image.Config{Root: root}, filepath.Join(state, "build"), log)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	open()
	if w := DamagedStores(root); len(w) != 0 {
		t.Errorf("a good store: %v", w)
	}
	own := filepath.Join("o", "snapshots", "1", "fs", "precious")
	if err := os.MkdirAll(filepath.Join(root, own), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "metadata.db"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	open()
	w := DamagedStores(root)
	if len(w) != 1 {
		t.Fatalf("warnings: %v", w)
	}
	_, kept, _ := strings.Cut(w[0], "files in ")
	kept, _, _ = strings.Cut(kept, "/o/snapshots;")
	if _, err := os.Stat(filepath.Join(kept, own)); err != nil {
		t.Error(err)
	}
}
