package build

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/exporter"
	imageexporter "github.com/moby/buildkit/exporter/containerimage"
	"github.com/moby/buildkit/frontend"
	"github.com/moby/buildkit/session"
	bksolver "github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/git"
	"github.com/moby/buildkit/source/http"
	"github.com/moby/buildkit/util/archutil"
	"github.com/moby/buildkit/worker"
	"github.com/moby/buildkit/worker/base"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// nodeWorker is BuildKit's worker with what differs on our nodes.
type nodeWorker struct {
	*base.Worker
	b      *Builder
	writer *imageexporter.ImageWriter

	noImages *atomic.Bool // hides images from the cache

	pruning sync.Mutex
	retired bool
}

func wrapWorker(w *base.Worker, b *Builder, noImages *atomic.Bool) (*nodeWorker, error) {
	web, err := http.NewSource(http.Opt{CacheAccessor: w.CacheManager(), Transport: b.contexts})
	if err != nil {
		return nil, err
	}
	w.SourceManager.Register(web)
	repos, err := git.NewSource(git.Opt{CacheAccessor: w.CacheManager(), RegistryHosts: w.RegistryHosts})
	if err != nil {
		return nil, err
	}
	w.GitSource = repos
	w.SourceManager.Register(gitSource{repos})
	w.SourceManager.Register(imageSource{w.ImageSource})
	writer, err := imageexporter.NewImageWriter(imageexporter.WriterOpt{
		Snapshotter: w.Snapshotter, ContentStore: w.ContentStore(), Applier: w.Applier, Differ: w.Differ,
	})
	if err != nil {
		return nil, err
	}
	return &nodeWorker{Worker: w, b: b, writer: writer, noImages: noImages}, nil
}

// Prune implements worker.Worker. BuildKit calls it up to a minute after a build, when another worker may have the cache already.
//
// Against a size everything counts. BuildKit would leave out what images share, and takes every step on top of a local image for that until it is
// exported: the steps of all stages but the last, which are most of a cache.
func (w *nodeWorker) Prune(ctx context.Context, gone chan client.UsageInfo, which ...client.PruneInfo) error {
	w.pruning.Lock()
	defer w.pruning.Unlock()
	if w.retired {
		return errors.New("the build cache is closed")
	}
	w.noImages.Store(slices.ContainsFunc(which, func(p client.PruneInfo) bool { return p.MaxUsedSpace > 0 || p.ReservedSpace > 0 || p.MinFreeSpace > 0 }))
	defer w.noImages.Store(false)
	return w.Worker.Prune(ctx, gone, which...)
}

// retire waits for a Prune under way and refuses later ones.
func (w *nodeWorker) retire() {
	w.pruning.Lock()
	defer w.pruning.Unlock()
	w.retired = true
}

// Platforms implements worker.Worker. BuildKit's own runs a test program for each foreign architecture; a step for one says itself that it
// lacks an emulator.
func (w *nodeWorker) Platforms(bool) []ocispec.Platform { return w.WorkerOpt.Platforms }

// ResolveOp implements worker.Worker.
func (w *nodeWorker) ResolveOp(v bksolver.Vertex, s frontend.FrontendLLBBridge, sm *session.Manager, p worker.ProxyOpt) (bksolver.Op, error) {
	if base, _ := v.Sys().(*pb.Op); base.GetSource() != nil {
		if err := w.b.checkSource(w.b.ctx, base.GetSource().Identifier); err != nil {
			return nil, err
		}
	}
	op, err := w.Worker.ResolveOp(v, s, sm, p)
	if base, ok := v.Sys().(*pb.Op); ok && err == nil && base.GetExec() != nil && base.Platform != nil && !w.runs(base.Platform.Spec()) {
		return foreignStep{op, platforms.Format(base.Platform.Spec())}, nil
	}
	return op, err
}

// ResolveSourceMetadata implements worker.Worker. It says what is wrong with an image's registry as a pull does.
func (w *nodeWorker) ResolveSourceMetadata(ctx context.Context, op *pb.SourceOp, o sourceresolver.Opt, sm *session.Manager, job bksolver.JobContext) (*sourceresolver.MetaResponse, error) {
	if err := w.b.checkSource(ctx, op.GetIdentifier()); err != nil {
		return nil, err
	}
	name, ok := strings.CutPrefix(op.GetIdentifier(), "docker-image://")
	if !ok {
		return w.Worker.ResolveSourceMetadata(ctx, op, o, sm, job)
	}
	m, err := w.resolveBase(ctx, name, op, o, sm, job)
	if err != nil {
		return nil, errors.Join(err, w.b.mayRead(ctx, name)) // the node may have it
	}
	if m.Image != nil {
		w.b.noteBase(m.Image.Digest)
	}
	return m, nil
}

// runs reports whether this machine executes programs of a platform, by itself or by an emulator that is registered with the kernel.
func (w *nodeWorker) runs(p ocispec.Platform) bool {
	if platforms.Default().Match(p) {
		return true
	}
	for _, have := range archutil.SupportedPlatforms(true) {
		if platforms.Only(have).Match(p) {
			return true
		}
	}
	return false
}

// foreignStep is a RUN that can't run here.
type foreignStep struct {
	bksolver.Op
	platform string
}

// Exec implements solver.Op.
func (f foreignStep) Exec(context.Context, bksolver.JobContext, []bksolver.Result) ([]bksolver.Result, error) {
	return nil, fmt.Errorf("run a program for %s: this machine is %s and has no emulator for it: install qemu-user-static, which registers one with the kernel, "+
		"or build on a machine of that platform: %w", f.platform, platforms.Format(platforms.DefaultSpec()), errdefs.ErrFailedPrecondition)
}

// exporterMoby is what the docker driver of buildx calls the exporter into the daemon's image store.
const exporterMoby = "moby"

// Exporter implements worker.Worker.
func (w *nodeWorker) Exporter(name string, sm *session.Manager) (exporter.Exporter, error) {
	if name != exporterMoby && name != client.ExporterImage {
		return w.Worker.Exporter(name, sm)
	}
	inner, err := imageexporter.New(imageexporter.Opt{
		Images: unnamed{}, SessionManager: sm, ImageWriter: w.writer, RegistryHosts: w.RegistryHosts, LeaseManager: w.LeaseManager(),
	})
	if err != nil {
		return nil, err
	}
	return imageExporter{inner, w.b.cfg}, nil
}

// gitSource says what is missing on a machine without git: BuildKit runs the program.
type gitSource struct{ *git.Source }

// Identifier implements source.Source.
func (g gitSource) Identifier(scheme, ref string, attrs map[string]string, p *pb.Platform) (source.Identifier, error) {
	if _, err := exec.LookPath("git"); err != nil {
		return nil, errors.Join(errdefs.ErrFailedPrecondition,
			errors.New("fetch "+ref+": this machine has no git program: install the package git, or pass the files another way"))
	}
	return g.Source.Identifier(scheme, ref, attrs, p)
}
