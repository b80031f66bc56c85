package share

import (
	"context"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/agent/api/skeinapi"
)

// Credential is the cluster's for the registry of an image; nil: there is none.
type Credential func(ctx context.Context, image string) (*registry.AuthConfig, error)

// Login is the images of this node, whose registries are asked with the cluster's credential where the user of a command has none:
// so a service of a private image is pinned to one digest.
type Login struct {
	dockerapi.Images
	Credential
}

// Distribution says what an image is in its registry. No image is handed out for the cluster's credential.
func (i Login) Distribution(ctx context.Context, ref string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	out, err := i.Images.Distribution(ctx, ref, auth)
	if !errdefs.IsUnauthorized(err) && !errdefs.IsPermissionDenied(err) {
		return out, err
	}
	if ours, askErr := i.Credential(ctx, ref); askErr == nil && ours != nil {
		return i.Images.Distribution(ctx, ref, ours)
	}
	return out, err
}

// FleetLogin is the images of the cluster, which are pulled ahead with its credential where the user has none.
type FleetLogin struct {
	skeinapi.ClusterImages
	Credential
}

// ClusterImagePull has nodes fetch an image ahead.
func (f FleetLogin) ClusterImagePull(ctx context.Context, name string, nodes []string, auth *registry.AuthConfig, emit func(jsonstream.Message)) error {
	if auth == nil {
		var err error
		if auth, err = f.Credential(ctx, name); err != nil {
			return err
		}
	}
	return f.ClusterImages.ClusterImagePull(ctx, name, nodes, auth, emit)
}
