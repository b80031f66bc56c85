package images

import (
	"context"
	"fmt"
	"slices"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/image"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	store "skein/runtime/image"
)

// variant returns the image that ref names, and its variant for the platform: without one, the same.
func (b *Backend) variant(ctx context.Context, ref string, platform []ocispec.Platform) (whole, variant store.Image, err error) {
	if whole, err = b.get(ctx, ref); err != nil {
		return whole, variant, err
	}
	chosen, err := whole.Select(platform...)
	if err != nil {
		return whole, variant, fmt.Errorf("image %s %w: pull it with --platform first", ref, err)
	}
	return whole, chosen[0], nil
}

// manifests describes all that the image's index lists, the default variant first. Docker's CLI 29 takes sizes and use of an image from it.
func manifests(img store.Image, uses usage) []image.ManifestSummary {
	out := []image.ManifestSummary{manifest(store.Variant{Manifest: img.Manifest, Local: &img}, uses)}
	for _, v := range img.Variants {
		if v.Manifest.Digest != img.Manifest.Digest {
			out = append(out, manifest(v, uses))
		}
	}
	return out
}

func manifest(v store.Variant, uses usage) image.ManifestSummary {
	m := image.ManifestSummary{ID: v.Manifest.Digest.String(), Descriptor: v.Manifest, Available: v.Local != nil || v.Blobs != nil, Kind: image.ManifestKindUnknown}
	switch p := v.Manifest.Platform; {
	case v.Local != nil:
		m.Kind, m.ImageData = image.ManifestKindImage, &image.ImageProperties{Platform: v.Local.Platform(), Containers: []string{}}
		for _, u := range uses[v.Local.ID.String()] {
			m.ImageData.Containers = append(m.ImageData.Containers, u.id)
		}
		m.ImageData.Size.Unpacked, m.Size.Content, m.Size.Total = v.Local.Size, v.Local.ContentSize, v.Local.Size+v.Local.ContentSize
	case v.Attests() != "":
		m.Kind, m.AttestationData = image.ManifestKindAttestation, &image.AttestationProperties{For: v.Attests()}
		if m.Available {
			m.Size.Content = v.Manifest.Size
		}
		for _, blob := range v.Blobs {
			m.Size.Content += blob.Size
		}
		m.Size.Total = m.Size.Content
	case p != nil && p.OS != "unknown" && images.IsManifestType(v.Manifest.MediaType):
		m.Kind, m.ImageData = image.ManifestKindImage, &image.ImageProperties{Platform: *p, Containers: []string{}}
	}
	return m
}

// withSiblings returns what a removal of the image deletes.
func withSiblings(img store.Image) []store.Image { return append([]store.Image{img}, img.Siblings...) }

// lostSiblings returns the variants that go with some names of an image although it has other tags: those may be of another index.
func (b *Backend) lostSiblings(ctx context.Context, img store.Image, names []string) []store.Image {
	if len(img.Siblings) == 0 {
		return nil
	}
	holders := map[string]int{}
	count := func(refs []string, n int) {
		for _, ref := range refs {
			other, _ := b.Store.Get(ctx, ref) // one that was removed just now holds nothing
			for _, v := range other.Local() {
				holders[v.ID.String()] += n
			}
		}
	}
	count(img.Tags, 1)
	count(names, -1)
	return slices.DeleteFunc(slices.Clone(img.Siblings), func(s store.Image) bool {
		n, ok := holders[s.ID.String()]
		return !ok || n > 0
	})
}

// removeVariants removes some variants of an image that has more.
func (b *Backend) removeVariants(ctx context.Context, ref string, variants []store.Image, force bool) ([]image.DeleteResponse, error) {
	if err := b.checkUnused(ctx, ref, variants, force); err != nil {
		return nil, err
	}
	var out []image.DeleteResponse
	for _, v := range variants {
		untagged, err := b.Store.RemoveVariant(ctx, v)
		for _, name := range untagged {
			out = append(out, image.DeleteResponse{Untagged: name})
			b.emitImage(v.ID.String(), name, events.ActionUnTag)
		}
		if err != nil {
			return out, err
		}
		out = append(out, image.DeleteResponse{Deleted: v.Manifest.Digest.String()})
		b.emitImage(v.ID.String(), v.ID.String(), events.ActionDelete)
	}
	return out, nil
}
