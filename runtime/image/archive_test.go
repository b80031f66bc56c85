package image_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

// TestSaveSeveral saves an image with two names, one for another machine and a variant of an index into one archive, which another store loads.
func TestSaveSeveral(t *testing.T) {
	reg, host := newRegistry(t)
	index := ocispec.Index{MediaType: ocispec.MediaTypeImageIndex}
	index.SchemaVersion = 2
	for _, arch := range []string{"amd64", "arm64"} {
		b := build(t, "gzip", tarOf(t, f("arch", arch)))
		b.config.Architecture = arch
		cfg := marshal(t, b.config)
		b.blobs[0], b.manifest.Config.Digest, b.manifest.Config.Size = cfg, digest.FromBytes(cfg), int64(len(cfg))
		b.push(t, reg, "many:"+arch) // a repository serves only its own blobs
		d := b.push(t, reg, "one:"+arch)
		index.Manifests = append(index.Manifests, ocispec.Descriptor{MediaType: b.manifest.MediaType, Digest: d, Size: int64(len(marshal(t, b.manifest))),
			Platform: &ocispec.Platform{OS: "linux", Architecture: arch}})
	}
	if _, err := reg.Put("many:v1", index.MediaType, marshal(t, index)); err != nil {
		t.Fatal(err)
	}
	threeLayers(t, "gzip").push(t, reg, "web:v1")
	s, _ := newStore(t)
	ctx := testContext(t)
	for ref, platform := range map[string]string{"web:v1": "", "one:arm64": "linux/arm64", "many:v1": "linux/arm64"} {
		if _, err := s.Pull(ctx, host+"/"+ref, image.PullOptions{Platform: platform}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Tag(ctx, host+"/web:v1", "alias:1"); err != nil {
		t.Fatal(err)
	}
	refs := []string{host + "/web:v1", "alias:1", host + "/one:arm64", host + "/many:v1"}
	var b bytes.Buffer
	if err := s.Save(ctx, &b, refs); err != nil {
		t.Fatal(err)
	}
	other, _ := newStore(t)
	var names []string
	for i, r := range []*bytes.Reader{bytes.NewReader(b.Bytes()), bytes.NewReader(b.Bytes())} { // the second time all of them are there
		got, err := other.Load(ctx, r)
		if err != nil {
			t.Fatalf("load %d: %v", i, err)
		}
		names = nil
		for _, img := range got {
			names = append(names, strings.Join(img.Tags, "+"))
			if _, err := other.Prepare(ctx, "c-"+img.ID.Encoded()[:12], img); err != nil {
				t.Errorf("%s does not run: %v", img.Tags, err)
			}
		}
	}
	slices.Sort(names)
	slices.Sort(refs)
	if !slices.Equal(names, refs) {
		t.Errorf("loaded %q, want %q", names, refs)
	}
	if img, err := other.Get(ctx, host+"/many:v1"); err != nil || img.Config.Architecture != "arm64" {
		t.Errorf("variant of the index: %s %v, want arm64", img.Config.Architecture, err)
	}
}
