package client

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/moby/buildkit/client"
	"github.com/tonistiigi/fsutil"
)

func TestAFurtherContextLeavesOutWhatItsIgnoreFileLists(t *testing.T) {
	for _, tt := range []struct{ name, ignoreFile string }{
		{name: "clean", ignoreFile: "key\n"},
		{name: "a byte order mark and CRLF", ignoreFile: "\ufeffkey\r\n"},
		{name: "UTF-16", ignoreFile: "\xff\xfek\x00e\x00y\x00\r\x00\n\x00"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, content := range map[string]string{ignoreFile: tt.ignoreFile, "key": "secret", "page": "hello"} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			s := sources{opt: &client.SolveOpt{LocalMounts: map[string]fsutil.FS{}}}
			if err := s.furtherContext("shared", dir); err != nil {
				t.Fatal(err)
			}

			var served []string
			err := s.opt.LocalMounts["shared"].Walk(t.Context(), "", func(path string, _ fs.DirEntry, err error) error {
				served = append(served, path)
				return err
			})
			if want := []string{ignoreFile, "page"}; err != nil || !slices.Equal(served, want) {
				t.Errorf("it serves %q, want %q: %v", served, want, err)
			}
		})
	}
}
