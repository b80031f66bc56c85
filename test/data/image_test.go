package data

import (
	"os/exec"
	"testing"

	"skein/test/images"
	"skein/test/unpacked"
)

// programs returns the unpacked tree with PostgreSQL's programs.
func programs(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("busybox"); err != nil {
		t.Skip("needs Debian's package busybox-static")
	}
	return unpacked.Tree(t, unpacked.PostgreSQL)
}

// image returns a tar archive for "docker import".
func image(t *testing.T, programs string) string {
	t.Helper()
	archive, err := images.PostgreSQL(t.Context(), t.TempDir(), programs)
	if err != nil {
		t.Fatal(err)
	}
	return archive
}
