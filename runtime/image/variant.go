package image

import (
	"context"
	"slices"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// labelVariant on an index names the manifest that it stands for, and keeps that from the collector.
const labelVariant = "containerd.io/gc.ref.content.m.0"

// Variant is an image of an index.
type Variant struct {
	Manifest ocispec.Descriptor
	Local    *Image // nil: it is not on this node
}

// For returns the variant that a pull for the platform would choose; "" is this machine's. If that is not on this node, it returns the image
// itself and missing. So it does, without missing, if there is no such variant to pull.
func (img Image) For(platform string) (_ Image, missing bool) {
	want, name, err := parsePlatform(platform)
	if err != nil {
		return img, false
	}
	var listed []ocispec.Descriptor
	for _, v := range img.Variants {
		listed = append(listed, v.Manifest)
	}
	best, err := pick(listed, want, name)
	if err != nil || best.Digest == img.Manifest.Digest {
		return img, false
	}
	if local := img.Variants[indexOf(listed, best.Digest)].Local; local != nil {
		return *local, false
	}
	return img, true
}

// variantsOf lists the variants of target, none if it is no index.
func variantsOf(ctx context.Context, s *store, target ocispec.Descriptor, es []*entry) []Variant {
	d, err := s.describe(ctx, target)
	if err != nil { // it was removed just now
		return nil
	}
	var out []Variant
	for _, m := range d.variants {
		v := Variant{Manifest: m}
		if i := slices.IndexFunc(es, func(e *entry) bool { return slices.Contains(e.manifests, m.Digest) }); i >= 0 {
			v.Local = &es[i].img
		}
		out = append(out, v)
	}
	return out
}

// selectVariant makes the indexes above d stand for it. It comes last, so that a pull that is under way or fails leaves their names usable.
func selectVariant(ctx context.Context, s *store, d *details) error {
	for _, index := range d.indexes {
		if err := keepVariant(ctx, s, index, d.manifest); err != nil {
			return err
		}
	}
	child := d.manifest
	for _, index := range slices.Backward(d.indexes) {
		if err := s.label(ctx, index.Digest, map[string]string{labelVariant: child.Digest.String()}); err != nil {
			return err
		}
		child = index
	}
	return nil
}

// keepVariant keeps the image that an index stands for, without a name, when the index is about to stand for another of its variants.
// Containers of the old one need it to start again.
func keepVariant(ctx context.Context, s *store, index, next ocispec.Descriptor) error {
	s.names.Lock()
	defer s.names.Unlock()
	named, err := s.images.List(ctx, "target.digest=="+index.Digest.String())
	if err != nil || len(named) == 0 {
		return err
	}
	old, err := s.describe(ctx, index)
	if err != nil || old.manifest.Digest == next.Digest { // what cannot be read is not worth keeping, and a pull repairs it
		return nil
	}
	return s.keepDangling(ctx, "", old.manifest)
}
