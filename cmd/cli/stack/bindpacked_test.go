package stack

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/packed"
)

func TestWhatIsPacked(t *testing.T) {
	writeTree(t, map[string]string{"site/photo": tooLarge, "small/a": "a", "dump.sql": tooLarge, "app.db": tooLarge + "\x00", "huge/a": "", "out/a": tooLarge,
		"linked/v2/a": "a", "dangling/a": "a"})
	if err := errors.Join(os.Truncate("huge/a", packed.MaxBytes+1), os.Symlink("../dump.sql", "out/b"),
		os.Symlink("v2", "linked/latest"), os.Symlink("gone", "dangling/b")); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, bind, more string
		onNodes          bool
		wasWritable      bool
		unfilled         []string
		wantPacked       bool
		wantWhy          string
	}{
		{name: "a large folder", bind: "./site:/www:ro", wantPacked: true},
		{name: "a large file", bind: "./app.db:/www:ro", wantPacked: true},
		{name: "large text without :ro", bind: "./dump.sql:/www", wantPacked: true},
		{name: "a small folder", bind: "./small:/www:ro"},
		{name: "a database without :ro", bind: "./app.db:/www", wantWhy: "may be data"},
		{name: "past the limit", bind: "./huge:/www:ro", wantWhy: "more than 2 GiB"},
		{name: "a link out of the folder", bind: "./out:/www:ro", wantWhy: "leads out"},
		{name: "a small folder with a link to a folder", bind: "./linked:/www:ro", wantPacked: true},
		{name: "a link to nothing", bind: "./dangling:/www:ro", wantWhy: "Remove the link"},
		{name: "a deployed path of the nodes", bind: "./site:/www:ro", onNodes: true, wantWhy: "500 KiB"},
		{name: "that path gains :ro", bind: "./site:/www:ro", onNodes: true, wasWritable: true, wantPacked: true},
		{name: "that path had no files", bind: "./site:/www:ro", onNodes: true, unfilled: []string{"site"}, wantPacked: true},
		{name: "that path set to files", bind: "./site:/www:ro", more: "x-skein: {binds: {./site: files}}", onNodes: true, wantPacked: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services: {web: {image: a, volumes: [%q]}}\n%s", c.bind, c.more)
			s.unfilledBinds = c.unfilled
			if c.onNodes {
				container := &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: "/ci/site", Target: "/www", ReadOnly: !c.wasWritable}}}
				s.before = map[string]swarm.Service{s.Name + "_web": {Spec: swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: container}}}}
			}

			b := s.readBinds()[0]
			if (b.Packed != nil) != c.wantPacked || !strings.Contains(b.Why, c.wantWhy) || (b.Why == "") != (c.wantWhy == "") {
				t.Errorf("packed: %v, why: %q", b.Packed != nil, b.Why)
			}
		})
	}
}

func hashedSite(t *testing.T) packedPath {
	t.Helper()
	p := packedPath{listing: must(listFiles("site", skipNothing)), inProject: "./site"}
	p.layer = must(p.write(t.Context(), io.Discard))
	return p
}

func TestWhatChangesALayer(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func() error
		differs bool
	}{
		{"a time", func() error { return os.Chtimes("site/a", time.Unix(5, 0), time.Unix(5, 0)) }, false},
		{"a umask", func() error { return os.Chmod("site/a", 0o600) }, false},
		{"an empty folder", func() error { return os.Mkdir("site/empty", 0o755) }, false},
		{"the right to execute", func() error { return os.Chmod("site/a", 0o755) }, true},
		{"an edit of the same size", func() error { return os.WriteFile("site/a", []byte("two"), 0o644) }, true},
		{"a link", func() error { return os.Symlink("sub", "site/link") }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := map[string]string{"site/a": "one", "site/sub/b": "b"}
			writeTree(t, files)
			before := hashedSite(t).layer

			writeTree(t, files) // another checkout
			if err := c.change(); err != nil {
				t.Fatal(err)
			}
			if after := hashedSite(t).layer; (after != before) != c.differs {
				t.Errorf("before: %v, after: %v", before, after)
			}
		})
	}
}

// drainingStore accepts whatever it is sent.
type drainingStore struct{ PackedStore }

func (drainingStore) Upload(_ packed.Layer, content io.Reader) error {
	_, _ = io.Copy(io.Discard, content)
	return nil
}

func TestAnEditAfterHashingFailsTheUpload(t *testing.T) {
	for _, c := range []struct {
		name, content string
		want          error
	}{
		{"unchanged", "one", nil},
		{"the same size", "two", errChanged},
		{"longer", "one more", errChanged},
		{"shorter", "o", errChanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{"site/a": "one"})
			p := hashedSite(t)
			if err := os.WriteFile("site/a", []byte(c.content), 0o644); err != nil {
				t.Fatal(err)
			}

			if err := p.upload(t.Context(), drainingStore{}); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
