package backups

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"skein/runtime/reason"
)

func TestUnpackedSize(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.WriteFile(path("small"), []byte("x"), 0o600),
		os.WriteFile(path("empty"), nil, 0o600),
		os.WriteFile(path("linked"), bytes.Repeat([]byte("x"), 3*blockSize), 0o600),
		os.Link(path("linked"), path("link")),
		os.Symlink("linked", path("symlink")),
		os.WriteFile(path("sparse"), bytes.Repeat([]byte("x"), 2*blockSize), 0o600),
		os.Truncate(path("sparse"), 1<<30),
	)
	if err != nil {
		t.Fatal(err)
	}
	if size, err := unpackedSize(dir); err != nil || size != 6*blockSize {
		t.Errorf("%d bytes, %v: want %d", size, err, 6*blockSize)
	}
}

func TestAnotherProgramIsStoppedBeforeTheDiskIsFull(t *testing.T) {
	s := New(Config{Reserve: math.MaxInt64 / 2})
	err := s.whileRoomLasts(t.Context(), t.TempDir(), func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	})
	if !reason.Is(err, reason.DiskFull) {
		t.Errorf("%v, want a full disk", err)
	}
}
