// This file decides what a tag means while its registry cannot say.

package share

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/imagecheck"
)

// History tells whether a copy of a tag is older than what services run.
type History struct {
	// LocalTag says when a tag was last set on this node, and whether its image came from a registry.
	LocalTag func(ctx context.Context, ref string) (set time.Time, pulled bool)
	// Control fails on a node that is no manager.
	Control func(context.Context) (api.ControlClient, error)
}

// substitute returns this node's copy of a tag, or else a worker's. Tasks pull by digest, so such a copy does not follow deploys. If a
// service got another image of the tag later, that image is returned instead. An error would not do: Docker's client then deploys the bare
// tag, and nodes start their old copy.
func (n Named) substitute(ctx context.Context, tag reference.Named, ofWorker *api.ImageNameRecord, registryErr error) (registry.DistributionInspect, error) {
	var found registry.DistributionInspect
	var set time.Time
	var pulled bool
	if img, err := n.ImageInspect(ctx, tag.String()); err == nil && img.Descriptor != nil {
		found = registry.DistributionInspect{Descriptor: *img.Descriptor, Platforms: localPlatforms(img)}
		set, pulled = n.history.LocalTag(ctx, tag.String())
	} else if ofWorker != nil {
		found = inspect(ofWorker)
		set = time.Unix(0, ofWorker.Meta.GetUpdated())
	} else {
		return found, registryErr
	}

	newer, err := n.history.deployedAfter(ctx, tag, found.Descriptor.Digest, set)
	if err != nil {
		n.share.log.Warn("cannot tell whether the copy of a tag is older than the deployed image", "image", tag.String(), "err", err)
		return registry.DistributionInspect{}, registryErr
	}
	if newer == nil && !pulled {
		return found, nil // It was made in the cluster, and needs no registry.
	}

	annotations := map[string]string{
		imagecheck.AnnotationCause: string(imagecheck.CauseOf(registryErr)),
		imagecheck.AnnotationError: registryErr.Error(),
	}
	if newer != nil {
		found = *newer
		annotations[imagecheck.AnnotationDeployed] = "true"
	}
	found.Descriptor.Annotations = annotations
	return found, nil
}

// deployedAfter returns the image of a tag that a service got last, if that was after a time. It disregards the digest except.
func (h History) deployedAfter(ctx context.Context, tag reference.Named, except digest.Digest, after time.Time) (newest *registry.DistributionInspect, _ error) {
	control, err := h.Control(ctx)
	if err != nil {
		return nil, nil // Nobody deploys through this node.
	}

	list := func(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
		return control.ListServices(ctx, r)
	}
	err = api.EachPage(ctx, &api.ListRequest{}, list, func(page [][]byte) error {
		for _, object := range page {
			var service swarm.Service
			if err := json.Unmarshal(object, &service); err != nil {
				return err
			}
			pinned := pinnedImage(service.Spec.TaskTemplate, tag)
			if pinned == nil || pinned.Descriptor.Digest == except {
				continue
			}

			since, err := firstDeployed(ctx, control, service.ID, pinned.Descriptor.Digest)
			if err != nil {
				return err
			}
			if since.After(after) {
				newest = pinned
				after = since
			}
		}
		return nil
	})
	return newest, err
}

// pinnedImage returns the digest and the platforms to which a task pins a tag, or nil.
func pinnedImage(task swarm.TaskSpec, tag reference.Named) *registry.DistributionInspect {
	if task.ContainerSpec == nil {
		return nil
	}
	name, pin, isPinned := strings.Cut(task.ContainerSpec.Image, "@")
	named, err := reference.ParseNormalizedNamed(name)
	if !isPinned || err != nil || named.String() != tag.String() {
		return nil
	}

	found := &registry.DistributionInspect{Descriptor: ocispec.Descriptor{Digest: digest.Digest(pin)}}
	if task.Placement != nil {
		for _, p := range task.Placement.Platforms {
			found.Platforms = append(found.Platforms, ocispec.Platform{OS: p.OS, Architecture: p.Architecture})
		}
	}
	return found
}

// firstDeployed returns when a service first had its image, as far as its history goes. Neither scaling nor a rollback makes an image newer.
func firstDeployed(ctx context.Context, control api.ControlClient, service string, image digest.Digest) (first time.Time, _ error) {
	reply, err := control.ListRevisions(ctx, &api.RevisionsRequest{Ref: service})
	if err != nil {
		return first, err
	}

	hasImage := true // The list begins with the current revision.
	for _, object := range reply.GetJson() {
		var revision endpoint.Revision
		if err := json.Unmarshal(object, &revision); err != nil {
			return first, err
		}
		if hasImage {
			first = revision.CreatedAt
		}
		for _, change := range revision.Changes {
			if change.Path == "TaskTemplate.ContainerSpec.Image" {
				hasImage = strings.Contains(change.Old, image.String())
			}
		}
	}
	return first, nil
}
