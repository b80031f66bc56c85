package image_test

import (
	"runtime"
	"testing"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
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
	s, root := newStore(t)
	ctx, name := testContext(t), host+"/web:1"
	pull := func(platform string) image.Image {
		img, err := s.Pull(ctx, name, image.PullOptions{Platform: platform})
		if err != nil {
			t.Fatal(err)
		}
		return img
	}
	first, second := pull("linux/amd64"), pull("linux/arm64")
	if img, err := s.Get(ctx, name); err != nil || len(img.Local()) != 2 || img.Config.Architecture != map[string]string{"amd64": "amd64", "arm64": "aarch64"}[runtime.GOARCH] {
		t.Fatalf("the name has %d variants and stands for %s: %v", len(img.Local()), img.Config.Architecture, err)
	}
	for ref, want := range map[string]digest.Digest{name: first.ID, name + "@" + second.Target.Digest.String(): first.ID} {
		img, err := s.Get(ctx, ref)
		if got, missing := img.For("linux/amd64"); err != nil || missing || got.ID != want {
			t.Errorf("%s for amd64: %s, missing %t, %v; want %s", ref, got.ID, missing, err, want)
		}
	}
	if _, missing := first.For("linux/arm64"); !missing {
		t.Error("a variant is there before its pull")
	}

	// Released versions let the index hold the last variant alone, and kept the first as an untagged image.
	parts, err := image.PartsOf(s)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parts.Images.Create(parts.Context(ctx), images.Image{Name: "dangling@" + first.Manifest.Digest.String(), Target: first.Manifest}); err != nil {
		t.Fatal(err)
	}
	labels := map[string]string{"containerd.io/gc.ref.content.m.0": second.Manifest.Digest.String()}
	if _, err := parts.Content.Update(parts.Context(ctx), content.Info{Digest: first.Target.Digest, Labels: labels}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, root)
	listed := func(want int) {
		t.Helper()
		if list, err := s.List(ctx); err != nil || len(list) != want {
			t.Fatalf("%d images are listed, want %d: %v", len(list), want, err)
		}
	}
	listed(2)
	if img, err := s.Get(ctx, name); err != nil || img.ID != second.ID || len(img.Local()) != 2 {
		t.Errorf("in an older store the name stands for %s and has %d variants: %v", img.ID, len(img.Local()), err)
	}
	pull("linux/amd64")
	listed(1)
	if _, _, err := s.Remove(ctx, name, false); err != nil {
		t.Fatal(err)
	}
	listed(0)
	if blobs, layers := blobFiles(t, root), layerDirs(t, root); blobs+layers != 0 {
		t.Errorf("%d blobs and %d layers are left", blobs, layers)
	}
}
