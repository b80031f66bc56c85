package image

import (
	"context"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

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
