package volumesync

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api/volumepb"
)

func TestInspectPath(t *testing.T) {
	top := t.TempDir()
	written := time.Unix(1e9, 0)
	for _, name := range []string{"site/a", "site/sub/b", "private/key", "clone/.git/HEAD"} {
		file := filepath.Join(top, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("1"), 0o644), os.Chtimes(file, written, written))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Mkdir(top+"/empty", 0o755), os.Symlink("../private", top+"/site/link")); err != nil {
		t.Fatal(err)
	}

	type samples = []*volumepb.FileSample
	sample := func(name string, later time.Duration) *volumepb.FileSample {
		return &volumepb.FileSample{Name: name, Size: 1, Modified: written.Add(later).UnixNano()}
	}
	nothing, other, same := &volumepb.PathAnswer{}, &volumepb.PathAnswer{HasFiles: true}, &volumepb.PathAnswer{HasFiles: true, HasSamples: true}

	for _, test := range []struct {
		name, path string
		samples    samples
		want       *volumepb.PathAnswer
	}{
		{"missing", "gone", samples{sample("a", 0)}, nothing},
		{"empty", "empty", samples{sample("a", 0)}, nothing},
		{"the same folder", "site", samples{sample("a", 0), sample("sub/b", 0)}, same},
		{"unpacked by tar", "site", samples{sample("a", time.Millisecond)}, same},
		{"a task has written since", "site", samples{sample("a", 0), sample("sub/b", -time.Hour)}, same},
		{"a later copy", "site", samples{sample("a", -time.Hour)}, other},
		{"lacks an edit", "site", samples{sample("a", 0), sample("sub/b", time.Hour)}, other},
		{"lacks a file", "site", samples{sample("a", 0), sample("new", 0)}, other},
		{"another size", "site", samples{{Name: "a", Size: 2, Modified: written.UnixNano()}}, other},
		{"a name that leads out", "site", samples{sample("../private/key", 0)}, other},
		{"a link that leads out", "site", samples{sample("link/key", 0)}, other},
		{"the same file", "site/a", samples{sample("", 0)}, same},
		{"another file", "site/a", samples{sample("", time.Hour)}, other},
		{"a checkout", "clone", nil, &volumepb.PathAnswer{HasFiles: true, InCheckout: true}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := new(Syncer).InspectPath(t.Context(), &volumepb.PathQuestion{Path: filepath.Join(top, test.path), Samples: test.samples})
			if err != nil || !proto.Equal(got, test.want) {
				t.Errorf("got %v, %v; want %v", got, err, test.want)
			}
		})
	}
}
