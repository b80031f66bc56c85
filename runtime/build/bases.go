package build

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth"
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

// RemoteBase is a base image that must come from its registry.
type RemoteBase struct {
	Base
	// ClientHasLogin reports whether the build's client has a credential for that registry.
	ClientHasLogin func() bool
	// AskAsClient has the builder look the image up with that credential, or anonymously if there is none.
	AskAsClient func() error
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
	stored := func(d digest.Digest) (*sourceresolver.MetaResponse, error) {
		local := opt
		local.ResolveMode = pb.AttrImageResolveModePreferLocal
		image, err := pinnedSource(w.ImageSource, d).ResolveImageMetadata(ctx, id, &local, sm, group)
		if err != nil {
			return nil, err
		}
		return &sourceresolver.MetaResponse{Op: op, Image: image}, nil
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
		return stored(d)
	}
	m, firstErr := fetched()
	if m != nil {
		return m, nil
	}

	pulled, err := w.pullBase(ctx, opt.ResolveMode, RemoteBase{
		Base: base,
		ClientHasLogin: func() bool {
			_, _, secret, err := auth.CredentialsFunc(ctx, sm, group)(loginHost(id.Reference.Hostname()))
			return err == nil && secret != ""
		},
		AskAsClient: func() (err error) {
			m, err = w.Worker.ResolveSourceMetadata(ctx, op, o, sm, job)
			return ofRegistry(name, err)
		},
	})
	if pulled != "" {
		m, err = stored(pulled)
	}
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
		return nil, fmt.Errorf("%w; %w", fetchErr, err)
	case m == nil:
		return nil, err
	}
	return m, nil
}

// pullBase calls Config.PullBase, unless the node has the image or the build may not read it from the node's store.
func (w *nodeWorker) pullBase(ctx context.Context, mode string, base RemoteBase) (digest.Digest, error) {
	if w.b.cfg.PullBase == nil || w.b.mayRead(ctx, base.Name) != nil {
		return "", base.AskAsClient()
	}

	if _, pin, isPinned := strings.Cut(base.Name, "@"); isPinned {
		// The build cache may have all of it, and then no registry is needed.
		if _, err := w.ContentStore().Info(ctx, digest.Digest(pin)); err == nil && base.AskAsClient() == nil {
			return "", nil
		}
	} else if mode != pb.AttrImageResolveModeForcePull {
		if _, err := w.ImageSource.ImageStore.Get(ctx, base.Name); err == nil {
			return "", base.AskAsClient()
		}
	}
	return w.b.cfg.PullBase(ctx, base)
}

// loginHost returns the host under which BuildKit's clients know a registry.
func loginHost(registry string) string {
	if registry == "docker.io" {
		return "registry-1.docker.io"
	}
	return registry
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
