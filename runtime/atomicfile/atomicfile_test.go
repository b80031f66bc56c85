package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReplace(t *testing.T) {
	for name, write := range map[string]func(string, []byte) error{
		"durable":  Write,
		"volatile": func(path string, b []byte) error { return WriteVolatile(path, b, 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path, taken := filepath.Join(dir, "file"), filepath.Join(dir, "directory")
			if err := errors.Join(write(path, []byte("old content")), os.Mkdir(taken, 0o700)); err != nil {
				t.Fatal(err)
			}
			reader, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			if err := write(path, []byte("new")); err != nil {
				t.Fatal(err)
			}
			if got, _ := io.ReadAll(reader); string(got) != "old content" {
				t.Errorf("a reader of the old file got %q", got)
			}
			if got, _ := os.ReadFile(path); string(got) != "new" {
				t.Errorf("the file has %q", got)
			}
			if st, err := os.Stat(path); err != nil || st.Mode() != 0o600 {
				t.Errorf("want mode 0600: %v, %v", st, err)
			}
			if write(taken, nil) == nil {
				t.Error("replaced a directory")
			}
			if left, _ := os.ReadDir(dir); len(left) != 2 {
				t.Errorf("the directory has %v", left)
			}
		})
	}
}

func TestStageLeavesNothingAfterAnError(t *testing.T) {
	dir := t.TempDir()
	_, _, err := Stage(dir, ".part-", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)))
	if left, _ := os.ReadDir(dir); !errors.Is(err, io.ErrUnexpectedEOF) || len(left) > 0 {
		t.Errorf("error %v, left %v", err, left)
	}
}
