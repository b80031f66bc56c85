package image

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// RemoteConfig implements Store.
func (s *store) RemoteConfig(ctx context.Context, ref string, a *Auth) (ocispec.ImageConfig, error) {
	var config ocispec.Image
	text, err := s.fetchConfig(s.scope(ctx), ref, a)
	if err == nil {
		err = json.Unmarshal(text, &config)
	}
	if err != nil {
		return ocispec.ImageConfig{}, wrap("read the configuration of", ref, err)
	}
	return config.Config, nil
}

func (s *store) fetchConfig(ctx context.Context, ref string, a *Auth) ([]byte, error) {
	named, err := parseRef(ref)
	if err != nil {
		return nil, err
	}
	src, d, err := s.connect(ctx, named, a)
	if err != nil {
		return nil, err
	}
	const indexAndManifest = 2
	for range indexAndManifest {
		text, err := s.fetchDocument(ctx, src, d)
		if err != nil {
			return nil, err
		}
		manifest, err := decodeManifest(d, text)
		if err != nil {
			return nil, err
		}
		if manifest.Config != nil {
			return s.fetchDocument(ctx, src, *manifest.Config)
		}
		i := slices.IndexFunc(manifest.Manifests, func(m ocispec.Descriptor) bool { return m.Platform != nil && m.Platform.OS == "linux" })
		if i < 0 {
			break
		}
		d = manifest.Manifests[i]
	}
	return nil, kind(errdefs.ErrNotFound, "it has no variant for Linux")
}
