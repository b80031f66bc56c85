// This file serves docker pull: it turns the image store's progress into Docker's messages.

package images

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/manager/api/imagecheck"
	"skein/manager/api/volume"
	"skein/runtime/image"
)

// ImagePull pulls ref and reports progress as docker's stream does.
func (b *Backend) ImagePull(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	name, tag, ok := strings.Cut(ref, "@")
	if !ok {
		if i := strings.LastIndex(ref, ":"); i > strings.LastIndex(ref, "/") {
			name, tag = ref[:i], ref[i+1:]
		} else {
			tag = "latest"
		}
	}
	emit(jsonstream.Message{Status: "Pulling from " + strings.TrimPrefix(name, "docker.io/"), ID: tag})
	before, _ := b.Store.Get(ctx, ref)
	before, _ = before.For(platform)
	img, err := b.Store.Pull(ctx, ref, image.PullOptions{Auth: storeAuth(auth), Platform: platform, Progress: progressTo(emit)})
	if err != nil {
		return err
	}
	emit(jsonstream.Message{Status: "Digest: " + img.Target.Digest.String()})
	if before.ID == img.ID {
		emit(jsonstream.Message{Status: "Status: Image is up to date for " + ref})
	} else {
		emit(jsonstream.Message{Status: "Status: Downloaded newer image for " + ref})
	}
	b.emitImage(img.ID.String(), ref, events.ActionPull)
	return nil
}

// progressTo turns the store's progress into Docker's messages.
func progressTo(emit func(jsonstream.Message)) func(image.Progress) {
	return func(p image.Progress) {
		m := jsonstream.Message{ID: p.ID, Status: p.Action}
		if p.Total > 0 {
			m.Progress = &jsonstream.Progress{Current: p.Current, Total: p.Total}
		}
		emit(m)
	}
}

// Distribution asks the registry what ref is, for clients that pin digests.
func (b *Backend) Distribution(ctx context.Context, ref string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	d, platforms, err := b.Store.Resolve(ctx, ref, storeAuth(auth))
	if err != nil {
		return registry.DistributionInspect{}, err
	}
	// Registries count requests. So only a question by digest, as a plan asks it of a service that changes, costs further ones.
	if strings.Contains(ref, "@") {
		d.Annotations = b.configAnnotations(ctx, ref, auth)
	}
	return registry.DistributionInspect{Descriptor: d, Platforms: platforms}, nil
}

// configAnnotations says which ports an image exposes, and where it keeps data if this node does not have it.
func (b *Backend) configAnnotations(ctx context.Context, ref string, auth *registry.AuthConfig) map[string]string {
	local, err := b.Store.Get(ctx, ref)
	config := local.Config.Config
	isRemote := err != nil
	if isRemote {
		if config, err = b.Store.RemoteConfig(ctx, ref, storeAuth(auth)); err != nil {
			return nil // The digest is right all the same, and a pull reports what is wrong with the image.
		}
	}

	ports := slices.Sorted(maps.Keys(config.ExposedPorts))
	annotations := map[string]string{imagecheck.AnnotationPorts: strings.Join(ports, " ")}
	if isRemote {
		text, _ := json.Marshal(config.Volumes) // It is a set of strings.
		annotations[volume.AnnotationVolumes] = string(text)
	}
	if directory := volume.ImageDirectory(config.Env); isRemote && directory != "" {
		annotations[volume.AnnotationDirectory] = directory
	}
	return annotations
}

// LocalTag implements share.History.LocalTag for a name in its full form.
func (b *Backend) LocalTag(ctx context.Context, name string) (set time.Time, pulled bool) {
	record, err := b.parts.Images.Get(b.parts.Context(ctx), name)
	if err != nil {
		return time.Time{}, false
	}
	return record.UpdatedAt, b.pulled(ctx, image.Image{Tags: []string{name}}, record.Target.Digest)
}
