package data

import (
	"os/exec"
	"path/filepath"
	"testing"

	"skein/test/images"
)

// programs returns the directory of PostgreSQL's programs.
func programs(t *testing.T) string {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_amcheck") // the pattern is well formed
	if _, err := exec.LookPath("busybox"); err == nil && len(found) > 0 {
		return filepath.Dir(found[len(found)-1])
	}
	t.Skip("needs Debian's packages postgresql and busybox-static")
	return ""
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
