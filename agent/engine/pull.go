// This file serves docker pull: it turns the image store's progress into Docker's messages.

package engine

import (
	"context"
	"strings"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

// pullEvents publishes events.
type pullEvents interface {
	EmitImage(id, name string, action events.Action)
}

// pullImages is the image store.
type pullImages interface {
	Get(ctx context.Context, ref string) (image.Image, error)
	Pull(ctx context.Context, ref string, o image.PullOptions) (image.Image, error)
	Resolve(ctx context.Context, ref string, auth *image.Auth) (ocispec.Descriptor, []ocispec.Platform, error)
}

// pullConfig is what newPuller needs. All members are required.
type pullConfig struct {
	Events pullEvents
	Images pullImages
}

// Puller pulls images into this node's store.
type Puller struct {
	cfg pullConfig
}

// newPuller returns the Puller of one engine.
func newPuller(cfg pullConfig) *Puller {
	return &Puller{cfg: cfg}
}

func storeAuth(a *registry.AuthConfig) *image.Auth {
	if a == nil || *a == (registry.AuthConfig{}) {
		return nil
	}
	return &image.Auth{Username: a.Username, Password: a.Password, IdentityToken: a.IdentityToken, RegistryToken: a.RegistryToken}
}

// ImagePull pulls ref and reports progress as docker's stream does.
func (pl *Puller) ImagePull(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	name, tag, ok := strings.Cut(ref, "@")
	if !ok {
		if i := strings.LastIndex(ref, ":"); i > strings.LastIndex(ref, "/") {
			name, tag = ref[:i], ref[i+1:]
		} else {
			tag = "latest"
		}
	}
	emit(jsonstream.Message{Status: "Pulling from " + strings.TrimPrefix(name, "docker.io/"), ID: tag})
	before, _ := pl.cfg.Images.Get(ctx, ref)
	before, _ = before.For(platform)
	img, err := pl.cfg.Images.Pull(ctx, ref, image.PullOptions{Auth: storeAuth(auth), Platform: platform, Progress: func(p image.Progress) {
		m := jsonstream.Message{ID: p.ID, Status: p.Action}
		if p.Total > 0 {
			m.Progress = &jsonstream.Progress{Current: p.Current, Total: p.Total}
		}
		emit(m)
	}})
	if err != nil {
		return err
	}
	emit(jsonstream.Message{Status: "Digest: " + img.Target.Digest.String()})
	if before.ID == img.ID {
		emit(jsonstream.Message{Status: "Status: Image is up to date for " + ref})
	} else {
		emit(jsonstream.Message{Status: "Status: Downloaded newer image for " + ref})
	}
	pl.cfg.Events.EmitImage(img.ID.String(), ref, events.ActionPull)
	return nil
}

// Distribution asks the registry what ref is, for clients that pin digests.
func (pl *Puller) Distribution(ctx context.Context, ref string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	d, platforms, err := pl.cfg.Images.Resolve(ctx, ref, storeAuth(auth))
	if err != nil {
		return registry.DistributionInspect{}, err
	}
	return registry.DistributionInspect{Descriptor: d, Platforms: platforms}, nil
}
