package seeds

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func writeFiles(t *testing.T, dir, text string) {
	t.Helper()
	for name, file := range filesOf(text) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, file.Content, file.Mode)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestConflicts(t *testing.T) {
	old := digest([]byte("1"))
	for _, c := range []struct {
		name, onNode string
		want         []Conflict
	}{
		{"another content", "a=1", []Conflict{{Name: "a", Digest: old}}},
		{"at the top of a checkout", "a=1 .git/HEAD=x", []Conflict{{Name: "a", Digest: old, InCheckout: true}}},
		{"within a worktree", "a=1 ../.git=x", []Conflict{{Name: "a", Digest: old, InCheckout: true}}},
		{"being written", "a=1 a-wal=rows", []Conflict{{Name: "a"}}},
		{"being written, with the project's content", "a=2 a-wal=rows", nil},
		{"a folder", "a/b=1", []Conflict{{Name: "a"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "folder")
			writeFiles(t, dir, c.onNode)

			got, err := Conflicts(dir, filesOf("a=2"), []string{"a"})
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %v, %v; want %v", got, err, c.want)
			}
		})
	}
}

func TestReplacesIsCheckedAgain(t *testing.T) {
	for _, c := range []struct{ name, onNode, want string }{
		{"still the same", "a=1", "a=2"},
		{"changed meanwhile", "a=rows", "a=rows"},
		{"opened meanwhile", "a=1 a-wal=rows", "a=1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			writeFiles(t, dir, c.onNode)
			files := map[string]File{"a": {Mode: 0o644, Content: []byte("2"), Replaces: digest([]byte("1"))}}

			_, err := New(t.TempDir()).Sync(dir, files, false)
			if got := contents(t, dir)[0]; err != nil || got != c.want {
				t.Errorf("got %s, %v; want %s", got, err, c.want)
			}
		})
	}
}
