// Package push sends local images to registries: layers first, several at once, then the manifests that refer to them, last the one that gets
// the tag. What a registry has is not sent again, what another of its repositories has is mounted, and an upload that breaks off goes on
// where it was. Used by the daemon behind `docker push`.
package push

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

// uploads at once, as docker's.
const uploads = 5

// Options of a push.
type Options struct {
	Auth *image.Auth
	// Platform, "os/arch[/variant]", sends only that platform's manifest of an index. Empty: the image as it is.
	Platform string
	// Progress may be nil. Actions: "Waiting", "Pushing", "Pushed", "Layer already exists", "Mounted from REPOSITORY".
	Progress func(image.Progress)
}

// Result of a push.
type Result struct {
	// Target is what the name now means in the registry.
	Target ocispec.Descriptor
	// Index is the image's index when only one of its manifests was sent because the others are not here.
	Index *ocispec.Descriptor
	// Warnings are what the registry had to say when it took the image, without control characters.
	Warnings []string
}

// Tags lists the local images of a repository, as full references.
func Tags(ctx context.Context, s image.Store, repository string) ([]string, error) {
	named, err := reference.ParseNormalizedNamed(repository)
	if err != nil {
		return nil, fmt.Errorf("image name %.300q: %v: %w", repository, err, errdefs.ErrInvalidArgument)
	}
	parts, err := image.PartsOf(s)
	if err != nil {
		return nil, err
	}
	all, err := parts.Images.List(parts.Context(ctx))
	if err != nil {
		return nil, err
	}
	var out []string
	for _, i := range all {
		if tag, ok := strings.CutPrefix(i.Name, named.Name()+":"); ok && !strings.Contains(tag, "@") {
			out = append(out, i.Name)
		}
	}
	if len(out) == 0 {
		return nil, errkind.NotFound("An image does not exist locally with the tag: %s", reference.FamiliarName(named))
	}
	slices.Sort(out)
	return out, nil
}

// pusher is one push.
type pusher struct {
	image.Parts
	remote     *image.Remote
	repository string // path in the registry
	source     string // label that says where blobs are, for mounts
	report     *reporter
	warnings   []string // in the answer to the last manifest
}

// Push sends the image ref, NAME:TAG or NAME@DIGEST, to the registry that the name names.
func Push(ctx context.Context, s image.Store, ref string, o Options) (Result, error) {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return Result{}, fmt.Errorf("image name %.300q: %v: %w", ref, err, errdefs.ErrInvalidArgument)
	}
	named = reference.TagNameOnly(named)
	parts, err := image.PartsOf(s)
	if err != nil {
		return Result{}, err
	}
	remote, err := image.RemoteOf(s, reference.Domain(named), o.Auth)
	if err != nil {
		return Result{}, err
	}
	p := &pusher{Parts: parts, remote: remote, repository: reference.Path(named), source: image.SourceLabel(reference.Domain(named)), report: &reporter{to: o.Progress}}
	defer p.report.close()
	ctx = docker.WithScope(parts.Context(ctx), "repository:"+p.repository+":pull,push")
	res, err := p.push(ctx, named, o.Platform)
	if err != nil {
		return Result{}, fmt.Errorf("push %s: %w", reference.FamiliarString(named), err)
	}
	return res, nil
}

func (p *pusher) push(ctx context.Context, named reference.Named, platform string) (Result, error) {
	target, err := p.target(ctx, named)
	if err != nil {
		return Result{}, err
	}
	release, err := p.hold(ctx, target)
	if err != nil {
		return Result{}, err
	}
	defer release()
	t, res, err := p.choose(ctx, target, platform)
	if err != nil {
		return Result{}, err
	}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(uploads)
	for _, b := range t.blobs {
		p.report.blob(b, "Waiting", 0)
	}
	for _, b := range t.blobs {
		g.Go(func() error { return p.sendBlob(gctx, b) })
	}
	if err := g.Wait(); err != nil {
		return Result{}, err
	}
	for _, m := range t.manifests {
		name := m.Digest.String()
		if tagged, ok := named.(reference.Tagged); ok && m.Digest == res.Target.Digest && !isDigested(named) {
			name = tagged.Tag()
		}
		if err := p.sendManifest(ctx, m, name); err != nil {
			return Result{}, err
		}
	}
	p.remember(ctx, t.blobs)
	res.Warnings = p.warnings
	return res, nil
}

func isDigested(n reference.Named) bool {
	_, ok := n.(reference.Digested)
	return ok
}

// target is what a local name means.
func (p *pusher) target(ctx context.Context, named reference.Named) (ocispec.Descriptor, error) {
	name := named.String()
	if d, ok := named.(reference.Digested); ok {
		name = named.Name() + "@" + d.Digest().String()
	}
	img, err := p.Images.Get(ctx, name)
	if errdefs.IsNotFound(err) {
		return ocispec.Descriptor{}, errkind.NotFound("An image does not exist locally with the tag: %s", reference.FamiliarString(named))
	}
	return img.Target, err
}

// hold keeps the image's content from the collector while it is sent, whatever happens to its name.
func (p *pusher) hold(ctx context.Context, target ocispec.Descriptor) (release func(), err error) {
	l, err := p.Leases.Create(ctx, leases.WithRandomID())
	if err != nil {
		return nil, err
	}
	release = func() { _ = p.Leases.Delete(context.WithoutCancel(ctx), l) } // one that stays goes when the store is opened next
	if err := p.Leases.AddResource(ctx, l, leases.Resource{ID: target.Digest.String(), Type: "content"}); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// choose decides what of an image is sent: all of it; or one manifest, when one platform is asked for, or of an index of which only a part was
// pulled, unless the registry has the rest.
func (p *pusher) choose(ctx context.Context, target ocispec.Descriptor, platform string) (tree, Result, error) {
	if platform != "" && images.IsIndexType(target.MediaType) {
		t, d, err := p.variant(ctx, target, platform)
		return t, Result{Target: d}, err
	}
	t, err := p.gather(ctx, target)
	if err != nil || len(t.missing) == 0 {
		return t, Result{Target: target}, err
	}
	for _, m := range t.missing {
		has, err := p.has(ctx, m)
		if err != nil {
			return t, Result{}, err
		}
		if has {
			continue
		}
		if !images.IsIndexType(target.MediaType) {
			return t, Result{}, errkind.NotFound("blob %s is neither on this node nor in the registry: pull the image again", m.Digest)
		}
		t, d, err := p.variant(ctx, target, "")
		return t, Result{Target: d, Index: &target}, err
	}
	return t, Result{Target: target}, nil
}

// variant picks the manifest of an index that is for the platform, or else for this machine, or else the only one that is here.
func (p *pusher) variant(ctx context.Context, index ocispec.Descriptor, platform string) (tree, ocispec.Descriptor, error) {
	want, name := platforms.DefaultStrict(), "this machine"
	if platform != "" {
		spec, err := platforms.Parse(platform)
		if err != nil {
			return tree{}, index, fmt.Errorf("platform %q: want OS/ARCH, e.g. linux/amd64: %w", platform, errdefs.ErrInvalidArgument)
		}
		want, name = platforms.OnlyStrict(spec), platforms.Format(spec)
	}
	here, err := p.complete(ctx, index, 0)
	if err != nil {
		return tree{}, index, err
	}
	var fit []variant
	for _, v := range here {
		if want.Match(v.platform) {
			fit = append(fit, v)
		}
	}
	if len(fit) == 0 && platform == "" && len(here) == 1 {
		fit = here
	}
	if len(fit) == 0 {
		return tree{}, index, errkind.NotFound("image has no variant for %s on this node: pull or build it first", name)
	}
	sort.SliceStable(fit, func(i, j int) bool { return want.Less(fit[i].platform, fit[j].platform) })
	return fit[0].tree, fit[0].manifest, nil
}

// reporter passes progress on until the push ends. net/http may still read a body after its answer is there.
type reporter struct {
	mu sync.Mutex
	to func(image.Progress)
}

func (r *reporter) blob(d ocispec.Descriptor, action string, current int64) {
	if !visible(d) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.to == nil {
		return
	}
	id := d.Digest.Encoded()
	m := image.Progress{ID: id[:min(12, len(id))], Action: action}
	if action == "Pushing" {
		m.Current, m.Total = current, d.Size
	}
	r.to(m)
}

func (r *reporter) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.to = nil
}

// visible reports whether docker shows a line for a blob: for layers and unknown things, not for small documents.
func visible(d ocispec.Descriptor) bool { return !images.IsConfigType(d.MediaType) }
