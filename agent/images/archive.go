package images

import (
	"context"
	"io"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// ImageLoad implements dockerapi.Images.
func (b *Backend) ImageLoad(ctx context.Context, r io.Reader, emit func(jsonstream.Message), only ...ocispec.Platform) error {
	list, err := b.Store.Load(ctx, r, only...)
	for _, img := range list { // the ones before an error are here
		if len(img.Tags) == 0 {
			emit(jsonstream.Message{Stream: "Loaded image ID: " + img.ID.String() + "\n"})
		}
		for _, t := range img.Tags {
			emit(jsonstream.Message{Stream: "Loaded image: " + t + "\n"})
		}
		b.emitImage(img.ID.String(), img.ID.String(), events.ActionLoad)
	}
	return err
}

// ImageSave implements dockerapi.Images: one archive that is an OCI layout and docker's own format at once.
func (b *Backend) ImageSave(ctx context.Context, refs []string, w io.Writer, only ...ocispec.Platform) error {
	var names []string
	for _, ref := range refs {
		found, err := b.namesToSave(ctx, ref)
		if err != nil {
			return err
		}
		names = append(names, found...)
	}
	return b.Store.Save(ctx, w, names, only...)
}

// namesToSave is what ref means to a save: a repository without a tag stands for all its tags.
func (b *Backend) namesToSave(ctx context.Context, ref string) ([]string, error) {
	if n, err := reference.ParseNormalizedNamed(ref); err == nil && reference.IsNameOnly(n) {
		list, err := b.Store.List(ctx)
		if err != nil {
			return nil, err
		}
		var tags []string
		for _, img := range list {
			tags = append(tags, tagsIn(n, img)...)
		}
		if len(tags) > 0 {
			return tags, nil
		}
	}
	_, err := b.get(ctx, ref)
	return []string{ref}, err
}
