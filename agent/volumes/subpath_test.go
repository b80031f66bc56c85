package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPopulateSubpath(t *testing.T) {
	s, image, outside := open(t, t.TempDir()), t.TempDir(), t.TempDir()
	_, _, err := s.Create(Volume{Name: "data"})
	dir := s.Path("data")
	if err := errors.Join(err, os.WriteFile(image+"/seed", nil, 0o600), os.Mkdir(dir+"/empty", 0o700), os.MkdirAll(dir+"/used/x", 0o700), os.Symlink(outside, dir+"/link")); err != nil {
		t.Fatal(err)
	}
	for subpath, filled := range map[string]bool{"empty": true, "used": false, "link": false, "missing": false} {
		src, err := os.Open(image)
		if err := errors.Join(err, s.PopulateSubpath("data", subpath, src), src.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, subpath, "seed")); (err == nil) != filled {
			t.Errorf("%s: %v, want filled: %v", subpath, err, filled)
		}
	}
}
