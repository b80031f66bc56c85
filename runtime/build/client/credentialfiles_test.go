package client

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/buildkit/client"
	"github.com/tonistiigi/fsutil"
)

func TestOneErrorHasAllLinesForTheIgnoreFile(t *testing.T) {
	got := CredentialsError{
		{Name: ".env.local", InImage: "/app/.env.local", IgnoreFile: ".dockerignore"},
		{Name: "shop.dump", InImage: "/app/shop.dump", IgnoreFile: ".dockerignore"},
	}.Error()

	if !strings.Contains(got, `shop.dump is in the image as "/app/shop.dump"`) || !strings.Contains(got, ":\n  .env.local\n  shop.dump\n") {
		t.Errorf("got %s", got)
	}
}

func TestADirectoryIsSkippedByItsPath(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"mysql/shop", "vendor/mysql"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	s := sources{opt: &client.SolveOpt{LocalMounts: map[string]fsutil.FS{}}, skipDir: func(path string) bool { return path == filepath.Join(root, "mysql") }}
	if err := s.dir("context", root); err != nil {
		t.Fatal(err)
	}

	var sent []string
	err := s.opt.LocalMounts["context"].Walk(t.Context(), "", func(path string, _ fs.DirEntry, err error) error {
		sent = append(sent, filepath.ToSlash(path))
		return err
	})
	if err != nil || !slices.Equal(sent, []string{"vendor", "vendor/mysql"}) {
		t.Errorf("sent %q, with the error %v", sent, err)
	}
}
