package build

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/diff"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/layer"
)

// scopedImages puts the store's namespace into contexts: BuildKit calls image stores with bare ones.
type scopedImages struct {
	images.Store
	parts image.Parts
	// hidden, when true, makes List find nothing.
	hidden *atomic.Bool
	// mayRead says which images Get finds.
	mayRead func(ctx context.Context, image string) error
}

// Get implements images.Store.
func (s scopedImages) Get(ctx context.Context, name string) (images.Image, error) {
	if err := s.mayRead(ctx, name); err != nil {
		return images.Image{}, errkind.NotFound("%v", err)
	}
	return s.Store.Get(s.parts.Context(ctx), name)
}

// List implements images.Store. BuildKit calls it to spare what images share.
func (s scopedImages) List(ctx context.Context, filters ...string) ([]images.Image, error) {
	if s.hidden.Load() {
		return nil, nil
	}
	return s.Store.List(s.parts.Context(ctx), filters...)
}

// labelCache marks the leases of the build cache, which outlive the process.
const labelCache = "skein/build-cache"

// markedLeases labels every lease that is made through it, and lists no others: a BuildKit that opens deletes the temporary leases it finds.
type markedLeases struct {
	leases.Manager
	mark string
}

func (b *Builder) leases() markedLeases {
	return markedLeases{b.cfg.Images.Leases, cmp.Or(b.id, "true")}
}

// List implements leases.Manager.
func (m markedLeases) List(ctx context.Context, filters ...string) ([]leases.Lease, error) {
	list, err := m.Manager.List(ctx, filters...)
	return slices.DeleteFunc(list, func(l leases.Lease) bool { return l.Labels[labelCache] != m.mark }), err
}

// Create implements leases.Manager.
func (m markedLeases) Create(ctx context.Context, opts ...leases.Opt) (leases.Lease, error) {
	return m.Manager.Create(ctx, append(opts, leases.WithLabel(labelCache, m.mark))...)
}

// deleteAll drops every lease made through m, in the context's namespace and in that of the build history.
func (m markedLeases) deleteAll(ctx context.Context) error {
	ns, err := namespaces.NamespaceRequired(ctx)
	if err != nil {
		return err
	}
	for _, ns := range []string{ns, ns + "_history"} {
		ctx := namespaces.WithNamespace(ctx, ns)
		list, err := m.List(ctx)
		if err != nil {
			return err
		}
		for _, l := range list {
			if err := m.Delete(ctx, l); err != nil {
				return err
			}
		}
	}
	return nil
}

// applier unpacks layers as pulls do: without a mount, and with the same checks.
type applier struct{ parts image.Parts }

// Apply implements diff.Applier.
func (a applier) Apply(ctx context.Context, d ocispec.Descriptor, mounts []mount.Mount, _ ...diff.ApplyOpt) (_ ocispec.Descriptor, err error) {
	ctx = a.parts.Context(ctx)
	upper, lowers, err := a.parts.Directories(mounts)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	ra, err := a.parts.Content.ReaderAt(ctx, d)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	defer ra.Close()
	plain, err := layer.Decompress(content.NewReader(ra))
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	defer plain.Close()
	res, err := layer.Apply(ctx, upper, plain, layer.Options{Lowers: lowers})
	if err != nil {
		return ocispec.Descriptor{}, fmt.Errorf("unpack layer %s: %w", d.Digest, err)
	}
	// BuildKit stores the result under the digest that the image claims, where every image with that layer would find it.
	if claimed := d.Annotations[labels.LabelUncompressed]; claimed != res.DiffID.String() {
		return ocispec.Descriptor{}, errkind.Invalid("unpack layer %s: its content is %s, but its image says %s: the image is damaged", d.Digest, res.DiffID, claimed)
	}
	return ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer, Digest: res.DiffID, Size: res.Bytes}, nil
}
