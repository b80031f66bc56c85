package images

import (
	"context"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/opencontainers/go-digest"
)

// labelParent on the config of a committed image is the ID of the container's image. It does not keep that image, and stays on this node.
const labelParent = "skein/parent"

func (b *Backend) setParent(ctx context.Context, id, parent digest.Digest) error {
	info := content.Info{Digest: id, Labels: map[string]string{labelParent: parent.String()}}
	_, err := b.parts.Content.Update(b.parts.Context(ctx), info, "labels."+labelParent)
	return err
}

// ImageParent implements dockerapi.ImageMaker.
func (b *Backend) ImageParent(ctx context.Context, id string) string {
	info, _ := b.parts.Content.Info(b.parts.Context(ctx), digest.Digest(id)) // fails if it was removed just now
	return info.Labels[labelParent]
}
