package share

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/agent/images/credential"
	"skein/manager/api"
	"skein/manager/api/imagecheck"
)

// Credential is the cluster's for the registry of an image; nil: there is none.
type Credential func(ctx context.Context, image string) (*registry.AuthConfig, error)

// Login is the images of this node, whose registries are asked with the credential that credential.Try chooses.
type Login struct {
	dockerapi.Images
	Credential
}

// Has returns nil if an image's registry has it. stored is a service's credential as managers keep it, and may be empty.
func (i Login) Has(ctx context.Context, ref string, stored []byte) error {
	var own registry.AuthConfig
	if len(stored) > 0 {
		if err := json.Unmarshal(stored, &own); err != nil {
			return err
		}
	}

	_, err := i.Distribution(ctx, ref, &own)
	return err
}

// Distribution says what an image is in its registry. It hands out no content, so every caller may use the cluster's login.
func (i Login) Distribution(ctx context.Context, ref string, own *registry.AuthConfig) (found registry.DistributionInspect, err error) {
	err = credential.Try(ctx, ref, presented(own), i.Credential, func(auth *registry.AuthConfig) (err error) {
		found, err = i.Images.Distribution(ctx, ref, auth)
		return err
	})
	if _, refused := errors.AsType[credential.RefusedError](err); refused {
		err = imagecheck.MarkRefused(err, api.RegistryOf(ref))
	}
	return found, err
}

// ImagePull serves "docker pull", which never uses the cluster's login.
func (i Login) ImagePull(ctx context.Context, ref string, own *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	return credential.Try(ctx, ref, presented(own), nil, func(auth *registry.AuthConfig) error {
		return i.Images.ImagePull(ctx, ref, auth, platform, emit)
	})
}

// presented returns nil for what a client sends that is not logged in: it may hold the registry's address alone.
func presented(auth *registry.AuthConfig) *registry.AuthConfig {
	if auth == nil || *auth == (registry.AuthConfig{ServerAddress: auth.ServerAddress}) {
		return nil
	}
	return auth
}
