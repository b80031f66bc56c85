package share

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
)

// nameTimeout bounds how long an image that is on this node already waits for the managers to hear of its name.
const nameTimeout = 5 * time.Second

// compareTimeout bounds the wait for a registry that the deploy does not need. A firewall may drop the request without a response.
const compareTimeout = 5 * time.Second

// SetName has a name mean an image in the whole cluster, because a person made or named that image on this node. how is the verb: "build",
// "load", "tag", "push". The image must be in this node's store. Outside a cluster, and while no manager answers, it does nothing: the name is good
// on this node.
func (s *Share) SetName(ctx context.Context, name string, target ocispec.Descriptor, how string) {
	_ = s.MoveName(ctx, name, target, how) // it is in the log
}

// MoveName is SetName for callers that can tell the person: the error says why services will not get this image by the name.
func (s *Share) MoveName(ctx context.Context, name string, target ocispec.Descriptor, how string) error {
	var available []ocispec.Platform
	if target.Platform != nil {
		available = append(available, *target.Platform)
	}
	return s.setName(ctx, name, target, available, how)
}

func (s *Share) setName(ctx context.Context, name string, target ocispec.Descriptor, available []ocispec.Platform, how string) error {
	s.Changed()
	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()
	rec := &api.ImageNameRecord{Name: name, Digest: target.Digest.String(), MediaType: target.MediaType, Size: target.Size, How: how}
	for _, p := range available {
		rec.Platforms = append(rec.Platforms, platforms.Format(p))
	}
	var reply *api.SetImageNameReply
	node, client, err := s.cluster.Images(ctx)
	if err == nil {
		reply, err = client.SetImageName(ctx, &api.SetImageNameRequest{NodeId: node, Name: rec})
	}
	switch short := familiar(name); {
	case errors.Is(err, api.ErrNoCluster):
		return nil
	case err != nil:
		s.log.Warn("the cluster does not know this image's name: services find the image on this node only", "image", name, "err", err)
		return fmt.Errorf("the name %s has not moved in the cluster: %w; %s again when the managers answer", short, api.FromGRPC(err), how)
	case reply.Kept != nil:
		s.log.Info("image name applies to this node only: a manager gave it to another image", "image", name, "cluster", reply.Kept.Digest)
		return fmt.Errorf("the name %s has not moved in the cluster, services still get %.19s: that was named on a manager (docker %s), and this is a worker; "+
			"%s on a manager, or run \"skein image rm --cluster %s\" there and %s again", short, reply.Kept.Digest, reply.Kept.How, how, short, how)
	}
	select {
	case s.named <- struct{}{}:
	default: // the reader has not seen the last one yet
	}
	return nil
}

// lookUp is what a name means in the cluster, nil if nothing. Only managers are told.
func (s *Share) lookUp(ctx context.Context, name string) *api.ImageNameRecord {
	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()
	_, client, err := s.cluster.Images(ctx)
	if err != nil {
		return nil
	}
	reply, err := client.GetImageName(ctx, &api.ImageNameRequest{Name: name})
	if err != nil {
		return nil
	}
	return reply.Name
}

// Named is this node's images for the Docker API, together with what the cluster knows of their names.
type Named struct {
	dockerapi.Images
	share   *Share
	history History
}

// Named has what people do to images through the API known in the cluster.
func (s *Share) Named(images dockerapi.Images, history History) Named {
	return Named{images, s, history}
}

// announce tells the cluster of a name on this node.
func (n Named) announce(ctx context.Context, name, how string) {
	img, err := n.ImageInspect(ctx, name)
	if err != nil || img.Descriptor == nil {
		return
	}
	_ = n.share.setName(ctx, name, *img.Descriptor, localPlatforms(img), how) // it is in the log
}

// localPlatforms returns the platforms for which other nodes can get the image from this one.
func localPlatforms(img image.InspectResponse) []ocispec.Platform {
	out := []ocispec.Platform{{OS: img.Os, Architecture: img.Architecture, Variant: img.Variant}}
	for i, m := range img.Manifests {
		if i > 0 && m.Available && m.ImageData != nil { // the first is the image itself
			out = append(out, m.ImageData.Platform)
		}
	}
	return out
}

// loadedImage begins docker's line for each name that an archive brought.
const loadedImage = "Loaded image: "

// ImageLoad reads an archive; its names are good in the whole cluster.
func (n Named) ImageLoad(ctx context.Context, r io.Reader, emit func(jsonstream.Message), only ...ocispec.Platform) error {
	var names []string
	err := n.Images.ImageLoad(ctx, r, func(m jsonstream.Message) {
		if name, ok := strings.CutPrefix(m.Stream, loadedImage); ok {
			names = append(names, strings.TrimSpace(name))
		}
		emit(m)
	}, only...)
	for _, name := range names {
		n.announce(ctx, name, "load")
	}
	return err
}

// ImageTag names an image in the whole cluster.
func (n Named) ImageTag(ctx context.Context, ref, newRef string) error {
	if err := n.Images.ImageTag(ctx, ref, newRef); err != nil {
		return err
	}
	n.announce(ctx, newRef, "tag")
	return nil
}

// Distribution says what an image of a service is: as the cluster has it by the word of a manager, else as its registry says, else a
// substitute. The name goes on to follow its registry.
func (n Named) Distribution(ctx context.Context, ref string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return registry.DistributionInspect{}, err
	}
	if pinned, ok := named.(reference.Canonical); ok {
		return n.distributionByDigest(ctx, pinned, ref, auth)
	}
	rec := n.share.lookUp(ctx, ref)
	if rec.GetByManager() {
		own := inspect(rec)
		own.Descriptor.Annotations[project.AnnotationRegistryNotAsked] = "true"
		if imagecheck.WantsComparison(ctx) {
			own.Descriptor.Annotations[imagecheck.AnnotationRegistryDigest] = n.hiddenDigest(ctx, ref, auth, own.Descriptor.Digest).String()
		}
		return own, nil
	}
	out, err := n.Images.Distribution(ctx, ref, auth)
	if err == nil {
		return out, nil
	}
	return n.substitute(ctx, reference.TagNameOnly(named), rec, err)
}

// hiddenDigest returns the digest that the registry has for a name of the cluster, if that is another image.
func (n Named) hiddenDigest(ctx context.Context, ref string, auth *registry.AuthConfig, own digest.Digest) digest.Digest {
	bounded, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()

	found, err := n.Images.Distribution(bounded, ref, auth)
	served := found.Descriptor.Digest
	if err != nil || served == own {
		return ""
	}

	// A node that has only one platform of an index pushes that platform's manifest.
	local, err := n.ImageInspect(ctx, own.String())
	if err == nil && slices.ContainsFunc(local.Manifests, func(m image.ManifestSummary) bool { return m.Descriptor.Digest == served }) {
		return ""
	}
	return served
}

func inspect(rec *api.ImageNameRecord) registry.DistributionInspect {
	out := registry.DistributionInspect{Descriptor: ocispec.Descriptor{MediaType: rec.MediaType, Digest: digest.Digest(rec.Digest), Size: rec.Size}}
	out.Descriptor.Annotations = map[string]string{project.AnnotationClusterImage: rec.How}
	for _, p := range rec.Platforms {
		if parsed, err := platforms.Parse(p); err == nil {
			out.Platforms = append(out.Platforms, parsed)
		}
	}
	return out
}

// ImagePull asks the registry, and gives what the cluster has under that name if the registry does not have it or cannot be asked.
func (n Named) ImagePull(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	err := n.Images.ImagePull(ctx, ref, auth, platform, emit)
	if err == nil || ctx.Err() != nil || errdefs.IsInvalidArgument(err) || strings.Contains(ref, "@") {
		return err
	}
	rec := n.share.lookUp(ctx, ref)
	if rec == nil {
		return err
	}
	named, parseErr := reference.ParseNormalizedNamed(ref)
	if parseErr != nil {
		return err
	}
	emit(jsonstream.Message{Status: fmt.Sprintf("The registry does not give %s; the cluster has it (docker %s)", ref, rec.How)})
	pinned := reference.FamiliarName(named) + "@" + rec.Digest
	if e := n.Images.ImagePull(ctx, pinned, nil, platform, emit); e != nil {
		return fmt.Errorf("%w; nor does the cluster: %w", err, e)
	}
	return n.Images.ImageTag(ctx, pinned, ref)
}
