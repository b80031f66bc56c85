package volumes

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/volume"
)

func TestPutAsideThriceInASecond(t *testing.T) {
	s, now := open(t, t.TempDir()), time.Now()
	for _, name := range []string{"data", strings.Repeat("a", maxName)} {
		for range 3 {
			if _, _, err := s.Create(Volume{Name: name}); err != nil {
				t.Fatal(err)
			}
			if err := s.Rename(name, Volume{Name: volume.FreeName(volume.AsideName, name, now, s.Has)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if kept := s.List(); len(kept) != 6 {
		t.Errorf("kept %v, want six", kept)
	}
}

func TestRenameStoresTheIdentityThatItIsGiven(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	if _, _, err := s.Create(Volume{Name: "data"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Rename("data", Volume{Name: "aside", ID: "x", Generation: 3}); err != nil {
		t.Fatal(err)
	}

	if v, err := open(t, dir).Get("aside"); err != nil || v.ID != "x" || v.Generation != 3 {
		t.Errorf("after a restart: %+v, %v", v, err)
	}
}
