package image_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
	"skein/test/lib/skip"
)

// tightDisk keeps the whole disk free while it is full.
type tightDisk struct {
	isFull, canMakeRoom bool
	// fillsAfter is the request for room from which on the disk is full; 0: none.
	fillsAfter, asked int
	largest           int64
}

func (d *tightDisk) KeptFree(size int64) int64 {
	if d.isFull {
		return size
	}
	return 0
}

func (d *tightDisk) MakeRoom(_ context.Context, bytes, missing int64) bool {
	d.asked++
	d.largest = max(d.largest, bytes)
	if missing > 0 && d.canMakeRoom {
		d.isFull = false
	}
	if d.asked == d.fillsAfter {
		d.isFull = true
	}
	return !d.isFull
}

func TestALoadLeavesRoomAndAPullDoesNot(t *testing.T) {
	const blobs = 3 // the layer, the configuration and the manifest

	reg, host := newRegistry(t)
	layer := tarOf(t, f("page", strings.Repeat("a", 100_000)))
	build(t, "tar", layer).push(t, reg, "site:1")
	name := host + "/site:1"

	source, _ := newStore(t)
	var archive bytes.Buffer
	if _, err := source.Pull(t.Context(), name, image.PullOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := source.Save(t.Context(), &archive, []string{name}); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		name        string
		disk        tightDisk
		wantRefused bool
	}{
		{name: "room"},
		{name: "room once old versions have gone", disk: tightDisk{isFull: true, canMakeRoom: true}},
		{name: "no room", disk: tightDisk{isFull: true}, wantRefused: true},
		{name: "no room to unpack", disk: tightDisk{fillsAfter: blobs + 1}, wantRefused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			skip.WithoutPrivileges(t, "unpack layers")
			s, err := image.Open(image.Config{Root: filepath.Join(t.TempDir(), "images"), Room: &test.disk})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()

			_, err = s.Load(t.Context(), bytes.NewReader(archive.Bytes()))
			if errdefs.IsResourceExhausted(err) != test.wantRefused || err != nil && !test.wantRefused {
				t.Fatalf("load: %v, want refused: %v", err, test.wantRefused)
			}
			if want := 2 * int64(len(layer)); !test.wantRefused && test.disk.largest != want {
				t.Errorf("room was made for %d bytes, want %d", test.disk.largest, want)
			}

			if _, err := s.Pull(t.Context(), name, image.PullOptions{}); err != nil {
				t.Errorf("a task's pull: %v", err)
			}
		})
	}
}

func TestAPullMakesRoomForItsNewLayers(t *testing.T) {
	skip.WithoutPrivileges(t, "unpack layers")
	reg, host := newRegistry(t)
	base, top := tarOf(t, f("base", strings.Repeat("a", 100_000))), tarOf(t, f("page", "a"))
	build(t, "tar", base).push(t, reg, "site:1")
	build(t, "tar", base, top).push(t, reg, "site:2")

	var disk tightDisk
	s, err := image.Open(image.Config{Root: filepath.Join(t.TempDir(), "images"), Room: &disk})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	for i, newLayer := range [][]byte{base, top, nil} {
		disk = tightDisk{}
		_, err := s.Pull(t.Context(), fmt.Sprint(host, "/site:", min(i+1, 2)), image.PullOptions{})
		if want := 2 * int64(len(newLayer)); err != nil || disk.largest != want {
			t.Errorf("pull %d made room for %d bytes, %v; want %d", i+1, disk.largest, err, want)
		}
	}
}

// Two builds of one Dockerfile have one image ID, and indexes that differ by their attestations. A backup asks for each by its digest.
func TestSaveByDigestTakesThatIndex(t *testing.T) {
	reg, host := newRegistry(t)
	b := build(t, "gzip", tarOf(t, f("page", "a")))
	manifest := ocispec.Descriptor{MediaType: b.manifest.MediaType, Digest: b.push(t, reg, "staging:plain"), Size: int64(len(marshal(t, b.manifest))), Platform: &amd64}

	s, _ := newStore(t)
	var digests []string
	for _, tag := range []string{"first", "second"} {
		index := ocispec.Index{MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{manifest}, Annotations: map[string]string{"build": tag}}
		index.SchemaVersion = 2

		d, err := reg.Put("staging:"+tag, index.MediaType, marshal(t, index))
		if err == nil {
			_, err = s.Pull(t.Context(), host+"/staging:"+tag, image.PullOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
		digests = append(digests, d.String())
	}

	for _, want := range digests {
		var archive bytes.Buffer
		if err := s.Save(t.Context(), &archive, []string{want}); err != nil {
			t.Fatal(err)
		}

		restored, _ := newStore(t)
		loaded, err := restored.Load(t.Context(), &archive)
		if err != nil || len(loaded) != 1 || loaded[0].Target.Digest.String() != want {
			t.Errorf("saved %s, and loaded %v, %v", want, loaded, err)
		}
	}
}
