package files

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestNamesInAnArchive(t *testing.T) {
	root := layerDir(t, "d a", "f a/x.txt")
	for name, want := range map[string]string{"a": "a/ a/x.txt", "a/.": "./ ./x.txt", "/": "/ /a/ /a/x.txt"} {
		var b bytes.Buffer
		if err := Pack(t.Context(), root, IDMaps{}, "id", name, func(container.PathStat) (io.Writer, error) { return &b, nil }); err != nil {
			t.Fatal(err)
		}
		var got []string
		r := tar.NewReader(&b)
		for h, err := r.Next(); err == nil; h, err = r.Next() {
			got = append(got, h.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", name, got, want)
		}
	}
}

func TestOverwriteRefusedInDockersWords(t *testing.T) {
	root := layerDir(t, "d dir", "f file")
	for want, h := range map[string]*tar.Header{
		"cannot overwrite non-directory": {Name: "file", Typeflag: tar.TypeDir}, "cannot overwrite directory": {Name: "dir", Typeflag: tar.TypeReg},
	} {
		var b bytes.Buffer
		if err := tar.NewWriter(&b).WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if err := Unpack(t.Context(), root, "/", UnpackOptions{NoOverwriteDirNonDir: true}, &b); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestCopyKeepsHardLinks(t *testing.T) {
	var b bytes.Buffer
	root := layerDir(t, "d a", "f a/x", "l a/y a/x")
	if err := Pack(t.Context(), root, IDMaps{}, "id", "a/.", func(container.PathStat) (io.Writer, error) { return &b, nil }); err != nil {
		t.Fatal(err)
	}
	to := layerDir(t)
	if err := Unpack(t.Context(), to, "/", UnpackOptions{}, &b); err != nil {
		t.Fatal(err)
	}
	x, _ := os.Stat(to.Name() + "/x")
	if y, err := os.Stat(to.Name() + "/y"); !os.SameFile(x, y) {
		t.Errorf("the copies are not one file: %v", err)
	}
}
