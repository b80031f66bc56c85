package build

import (
	"context"
	"fmt"
	"slices"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/session"
	bksolver "github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/containerimage"
	"github.com/moby/buildkit/util/progress"
	"github.com/opencontainers/go-digest"
)

// Base is a base image that a build asks for.
type Base struct {
	Name     string // whole, with a tag, a digest or both
	Platform string // empty: this machine's
	// Missing is set when neither the node nor the registry has given it.
	Missing bool
}

// resolveBase finds out what a FROM means. Config.FetchBase is asked before the node and the registry, and again after them.
func (w *nodeWorker) resolveBase(ctx context.Context, name string, op *pb.SourceOp, o sourceresolver.Opt, sm *session.Manager, job bksolver.JobContext) (*sourceresolver.MetaResponse, error) {
	id, err := containerimage.NewImageIdentifier(name)
	if err != nil {
		return nil, err
	}
	var opt sourceresolver.ResolveImageOpt
	if o.ImageOpt != nil {
		opt = *o.ImageOpt
	}
	base := Base{Name: name}
	if opt.Platform != nil {
		base.Platform = platforms.Format(*opt.Platform)
	}
	var group session.Group
	if job != nil {
		group = job.Session()
	}
	// fetched returns neither an answer nor an error if the image is to come from the node or the registry.
	fetched := func() (*sourceresolver.MetaResponse, error) {
		if w.b.cfg.FetchBase == nil || opt.ResolveMode == pb.AttrImageResolveModeForcePull {
			return nil, nil
		}
		d, err := w.b.cfg.FetchBase(ctx, base)
		if d == "" {
			return nil, err
		}
		local := opt
		local.ResolveMode = pb.AttrImageResolveModePreferLocal
		image, err := pinnedSource(w.ImageSource, d).ResolveImageMetadata(ctx, id, &local, sm, group)
		if err != nil {
			return nil, err
		}
		return &sourceresolver.MetaResponse{Op: op, Image: image}, nil
	}
	m, firstErr := fetched()
	if m != nil {
		return m, nil
	}
	m, err = w.Worker.ResolveSourceMetadata(ctx, op, o, sm, job)
	if err == nil {
		if firstErr != nil {
			Say(ctx, fmt.Sprintf("WARNING: %v; this node's or the registry's image is the base instead", firstErr))
		}
		return m, nil
	}
	fetchErr := firstErr
	if fetchErr == nil {
		base.Missing = true
		m, fetchErr = fetched()
	}
	switch {
	case fetchErr != nil:
		return nil, fmt.Errorf("%w; %w", fetchErr, ofRegistry(name, err))
	case m == nil:
		return nil, ofRegistry(name, err)
	}
	return m, nil
}

// Say adds a line to the output of the build that ctx is of.
func Say(ctx context.Context, text string) {
	_ = progress.OneOff(ctx, text)(nil) // it returns what it is given
}

// imageSource finds images that the node has by their digest alone. BuildKit's own looks for a tag, and would ask the registry.
type imageSource struct{ *containerimage.Source }

// Resolve implements source.Source.
func (s imageSource) Resolve(ctx context.Context, id source.Identifier, sm *session.Manager, v bksolver.Vertex) (source.SourceInstance, error) {
	image, ok := id.(*containerimage.ImageIdentifier)
	if !ok || image.Reference.Digest() == "" {
		return s.Source.Resolve(ctx, id, sm, v)
	}
	return pinnedSource(s.Source, image.Reference.Digest()).Resolve(ctx, id, sm, v)
}

// pinnedSource is a source for which a name means the image with the digest, if the node has that in the name's repository.
func pinnedSource(of *containerimage.Source, d digest.Digest) *containerimage.Source {
	opt := of.SourceOpt
	opt.ImageStore = pinnedImages{opt.ImageStore, d}
	return &containerimage.Source{SourceOpt: opt}
}

type pinnedImages struct {
	images.Store
	digest digest.Digest
}

// Get implements images.Store.
func (p pinnedImages) Get(ctx context.Context, name string) (images.Image, error) {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return images.Image{}, err
	}
	img, err := p.Store.Get(ctx, named.Name()+"@"+p.digest.String())
	if err != nil {
		return p.Store.Get(ctx, name)
	}
	return img, nil
}

// noteBase remembers a base image until no request is under way.
func (b *Builder) noteBase(d digest.Digest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.bases, d) {
		b.bases = append(b.bases, d)
	}
}

// Uses reports whether a build that may still run stands on the image with this manifest or index.
func (b *Builder) Uses(d digest.Digest) bool {
	if slices.ContainsFunc(b.confinedInUse(), func(c *Builder) bool { return c.Uses(d) }) {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.bases, d)
}
