package images

import (
	"context"
	"slices"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"

	"skein/runtime/image"
)

const labelCopy = "skein/copy" // of an image record: it is a spare copy

// IsCopy reports whether an image is a spare copy of a pushed one, or that cannot be told.
func (b *Backend) IsCopy(ctx context.Context, img image.Image) bool {
	copies, err := b.Copies(ctx)
	return err != nil || slices.ContainsFunc(img.Digests, func(name string) bool { return slices.Contains(copies, name) })
}

// Copies implements share.CopyStore.
func (b *Backend) Copies(ctx context.Context) (out []string, err error) {
	all, err := b.parts.Images.List(b.parts.Context(ctx), `labels."`+labelCopy+`"==1`)
	for _, i := range all {
		out = append(out, i.Name)
	}
	return out, err
}

// FetchCopy implements share.CopyStore.
func (b *Backend) FetchCopy(ctx context.Context, name string) error {
	if _, err := b.Store.Pull(ctx, name, image.PullOptions{}); err != nil {
		return err
	}
	return b.markCopy(ctx, name, "1")
}

func (b *Backend) markCopy(ctx context.Context, name, value string) error {
	_, err := b.parts.Images.Update(b.parts.Context(ctx), images.Image{Name: name, Labels: map[string]string{labelCopy: value}}, "labels."+labelCopy)
	return err
}

// DropCopy leaves a copy that a service or a rollback may need as an ordinary image of the cluster, which goes when it is old.
func (b *Backend) DropCopy(ctx context.Context, name string) error {
	img, err := b.Store.Get(ctx, name)
	if err == nil && b.MayBeNeeded(ctx, img) {
		return b.markCopy(ctx, name, "")
	}
	if _, _, err := b.Store.Remove(ctx, name, true); err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	return nil
}
