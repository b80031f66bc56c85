package images

import (
	"context"
	"slices"
	"time"

	"github.com/distribution/reference"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/storage"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	store "skein/runtime/image"
)

// ImageInspect implements dockerapi.Images.
func (b *Backend) ImageInspect(ctx context.Context, ref string, platform ...ocispec.Platform) (image.InspectResponse, error) {
	whole, img, err := b.variant(ctx, ref, platform)
	if err != nil {
		return image.InspectResponse{}, err
	}
	c, target := img.Config, img.Target
	if len(platform) > 0 {
		p := img.Platform()
		target = img.Manifest
		target.Platform = &p
	}
	out := image.InspectResponse{
		ID: img.ID.String(), RepoTags: orEmpty(img.Tags), RepoDigests: orEmpty(img.Digests), Author: c.Author,
		Architecture: c.Architecture, Variant: c.Variant, Os: c.OS, OsVersion: c.OSVersion, Size: img.Size, Descriptor: &target,
		Config: &dockerspec.DockerOCIImageConfig{ImageConfig: c.Config, DockerOCIImageConfigExt: img.Docker},
		RootFS: image.RootFS{Type: c.RootFS.Type}, GraphDriver: &storage.DriverData{Name: b.parts.SnapshotterName, Data: map[string]string{}},
		Metadata: image.Metadata{LastTagTime: b.lastTagTime(ctx, img)}, Manifests: manifests(whole, nil),
	}
	if !img.Created.IsZero() {
		out.Created = img.Created.Format(time.RFC3339Nano)
	}
	if n := len(c.History); n > 0 {
		out.Comment = c.History[n-1].Comment
	}
	for _, d := range c.RootFS.DiffIDs {
		out.RootFS.Layers = append(out.RootFS.Layers, d.String())
	}
	return out, nil
}

// lastTagTime is when the image last got a name here.
func (b *Backend) lastTagTime(ctx context.Context, img store.Image) (last time.Time) {
	for _, tag := range img.Tags {
		n, err := reference.ParseNormalizedNamed(tag)
		if err != nil {
			continue
		}
		if r, err := b.parts.Images.Get(b.parts.Context(ctx), n.String()); err == nil && r.UpdatedAt.After(last) {
			last = r.UpdatedAt
		}
	}
	return last
}

// ImageHistory implements dockerapi.Images: the image's instructions, newest first, with the size of what each added.
func (b *Backend) ImageHistory(ctx context.Context, ref string, platform ...ocispec.Platform) ([]image.HistoryResponseItem, error) {
	_, img, err := b.variant(ctx, ref, platform)
	if err != nil {
		return nil, err
	}
	layers := img.LayerSizes
	out := make([]image.HistoryResponseItem, len(img.Config.History))
	for i, h := range img.Config.History {
		item := image.HistoryResponseItem{ID: "<missing>", CreatedBy: h.CreatedBy, Comment: h.Comment, Tags: []string{}}
		if h.Created != nil {
			item.Created = h.Created.Unix()
		}
		if !h.EmptyLayer && len(layers) > 0 {
			item.Size, layers = layers[0], layers[1:]
		}
		out[len(out)-1-i] = item
	}
	if len(out) > 0 {
		out[0].ID, out[0].Tags = img.ID.String(), orEmpty(img.Tags)
	}
	return out, nil
}

// layers returns the unpacked bytes of the layers of an image and its siblings, by chain ID.
func layers(img store.Image) map[digest.Digest]int64 {
	out := map[digest.Digest]int64{}
	for _, v := range withSiblings(img) {
		for i, id := range identity.ChainIDs(slices.Clone(v.Config.RootFS.DiffIDs)) { // it writes into what it is given
			out[id] = v.LayerSizes[i]
		}
	}
	return out
}
