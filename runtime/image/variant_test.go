package image_test

import (
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

func TestPullOfAnotherVariantKeepsTheFirst(t *testing.T) {
	reg, host := newRegistry(t)
	index := ocispec.Index{MediaType: ocispec.MediaTypeImageIndex}
	index.SchemaVersion = 2
	for _, arch := range []string{"amd64", "aarch64"} {
		b := build(t, "gzip", tarOf(t, f("arch", arch)))
		b.config.Architecture = arch
		b.blobs[0] = marshal(t, b.config)
		b.manifest.Config.Digest, b.manifest.Config.Size = digest.FromBytes(b.blobs[0]), int64(len(b.blobs[0]))
		index.Manifests = append(index.Manifests, ocispec.Descriptor{MediaType: b.manifest.MediaType, Digest: b.push(t, reg, "web:"+arch),
			Size: int64(len(marshal(t, b.manifest))), Platform: &b.config.Platform})
	}
	if _, err := reg.Put("web:1", index.MediaType, marshal(t, index)); err != nil {
		t.Fatal(err)
	}
	s, _ := newStore(t)
	ctx, name := testContext(t), host+"/web:1"
	pull := func(platform string) image.Image {
		img, err := s.Pull(ctx, name, image.PullOptions{Platform: platform})
		if err != nil {
			t.Fatal(err)
		}
		return img
	}
	first, second := pull("linux/amd64"), pull("linux/arm64")
	if img, err := s.Get(ctx, first.ID.String()); err != nil || len(img.Tags) != 0 {
		t.Fatalf("the first variant: tags %q, %v", img.Tags, err)
	}
	for ref, want := range map[string]digest.Digest{name: first.ID, name + "@" + second.Target.Digest.String(): first.ID, second.ID.String(): second.ID} {
		img, err := s.Get(ctx, ref)
		if got, missing := img.For("linux/amd64"); err != nil || missing || got.ID != want {
			t.Errorf("%s for amd64: %s, missing %t, %v; want %s", ref, got.ID, missing, err, want)
		}
	}
	if _, missing := first.For("linux/arm64"); !missing {
		t.Error("a variant is there before its pull")
	}
	pull("linux/amd64")
	if _, _, err := s.Remove(ctx, name, false); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(ctx); err != nil || len(list) != 1 || list[0].ID != second.ID {
		t.Errorf("%d images are left, want the second variant: %v", len(list), err)
	}
}
