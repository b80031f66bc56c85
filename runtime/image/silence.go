package image

import (
	"context"
	"errors"
	"time"

	"github.com/distribution/reference"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// silenceLifetime covers the remaining lookups of a deploy. It is short, so that the next deploy finds a registry that has recovered.
const silenceLifetime = 10 * time.Second

// connectUnlessSilent is connect for lookups. It fails at once if another lookup at the registry has just timed out. A client cannot leave
// those lookups out itself, because the cluster may have images of these names.
func (s *store) connectUnlessSilent(ctx context.Context, named reference.Named, a *Auth) (source, ocispec.Descriptor, error) {
	host := reference.Domain(named)
	if err, isSilent := s.silent.Load(host); isSilent {
		return source{}, ocispec.Descriptor{}, err.(error)
	}

	src, d, err := s.connect(ctx, named, a)
	if errors.Is(err, errSilent) && ctx.Err() == nil { // The caller's own deadline says nothing about the registry.
		s.silent.Store(host, err)
		time.AfterFunc(silenceLifetime, func() { s.silent.Delete(host) })
	}
	return src, d, err
}
