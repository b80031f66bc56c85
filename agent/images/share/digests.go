package share

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/registry"

	"skein/manager/api/imagecheck"
	"skein/manager/api/volume"
)

// distributionByDigest describes an image that was made in the cluster from this node's copy. No registry need have it, and none should
// hear its name. Any other image is left to its registry.
func (n Named) distributionByDigest(ctx context.Context, image reference.Canonical, ref string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	rec, _ := n.share.FindBase(ctx, ref) // An image that the policy refuses can still be one of a registry.
	if !rec.GetByManager() {
		return n.Images.Distribution(ctx, ref, auth)
	}

	local, err := n.ImageInspect(ctx, image.Digest().String())
	if err != nil || local.Descriptor == nil || local.Config == nil {
		mayBePushed := strings.Contains(reference.FamiliarName(image), "/")
		if mayBePushed {
			return n.Images.Distribution(ctx, ref, auth)
		}
		return inspect(rec), nil // Only another node knows its ports and volumes.
	}

	found := registry.DistributionInspect{Descriptor: *local.Descriptor, Platforms: localPlatforms(local)}
	found.Descriptor.Digest = image.Digest()
	volumes, err := json.Marshal(local.Config.Volumes)
	found.Descriptor.Annotations = map[string]string{
		imagecheck.AnnotationPorts: strings.Join(slices.Sorted(maps.Keys(local.Config.ExposedPorts)), " "),
		volume.AnnotationVolumes:   string(volumes),
	}
	if directory := volume.ImageDirectory(local.Config.Env); directory != "" {
		found.Descriptor.Annotations[volume.AnnotationDirectory] = directory
	}
	return found, err
}
