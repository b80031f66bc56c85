package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"

	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/containerd/v2/pkg/gc"
	"github.com/containerd/containerd/v2/plugins/diff/walking"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/moby/buildkit/cache/metadata"
	"github.com/moby/buildkit/cache/remotecache"
	"github.com/moby/buildkit/cache/remotecache/inline"
	"github.com/moby/buildkit/cache/remotecache/local"
	"github.com/moby/buildkit/cache/remotecache/registry"
	"github.com/moby/buildkit/cmd/buildkitd/config"
	"github.com/moby/buildkit/control"
	"github.com/moby/buildkit/frontend"
	"github.com/moby/buildkit/frontend/gateway/forwarder"
	containerdsnapshot "github.com/moby/buildkit/snapshot/containerd"
	bksolver "github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/bboltcachestorage"
	"github.com/moby/buildkit/util/db/boltutil"
	"github.com/moby/buildkit/util/entitlements"
	"github.com/moby/buildkit/util/leaseutil"
	"github.com/moby/buildkit/version"
	"github.com/moby/buildkit/worker"
	"github.com/moby/buildkit/worker/base"
	"github.com/moby/buildkit/worker/label"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"google.golang.org/grpc"
)

// maxHistory is the number of builds whose logs `docker buildx history` shows. There is no age beside it, because BuildKit would then
// keep every younger build, however many there are.
const maxHistory = 50

// solver is BuildKit on the node's image store.
type solver struct {
	control *control.Controller
	worker  *nodeWorker
	keys    bksolver.CacheManager // finds the cached result of a step
	server  *grpc.Server
}

// sayVersion lets BuildKit tell clients which version it is; it expects that from the linker.
func sayVersion() {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return
	}
	for _, m := range info.Deps {
		if m.Path == version.Package {
			version.Version = m.Version
		}
	}
}

func openSolver(ctx context.Context, b *Builder) (_ *solver, err error) {
	sayVersion()
	root := b.cfg.Root
	ctx = context.WithoutCancel(ctx)
	var open closers
	defer func() {
		if err != nil {
			err = errors.Join(err, open.close())
		}
	}()
	records, err := openRecords(ctx, b)
	if err != nil {
		return nil, err
	}
	open.add(records.Close)
	links, err := bboltcachestorage.NewStore(filepath.Join(root, "links.db"))
	if err != nil {
		return nil, err
	}
	open.add(links.Close)
	db, err := boltutil.SafeOpen(filepath.Join(root, "history.db"), 0o600, &bolt.Options{FreelistType: bolt.FreelistMapType})
	if err != nil {
		return nil, err
	}
	past := newHistory(db)
	open.add(past.Close)
	w, err := newWorker(ctx, b, records)
	if err != nil {
		return nil, err
	}
	return newSolver(ctx, b, w, links, past)
}

// close ends BuildKit. No request may be under way.
func (s *solver) close() error {
	s.server.Stop()
	s.worker.retire()
	err := errors.Join(forgetChecksums(s.worker.MetadataStore), s.control.Close())
	_ = os.Remove(s.worker.MountPoolRoot) // only if it is empty: what is still mounted there are layers
	return err
}

// closers are what must be closed when opening fails later, the newest first.
type closers []func() error

func (c *closers) add(f func() error) { *c = append(*c, f) }

func (c closers) close() error {
	var errs []error
	for i := len(c) - 1; i >= 0; i-- {
		errs = append(errs, c[i]())
	}
	return errors.Join(errs...)
}

// openRecords opens the list of what is in the cache. When that is damaged, the cache starts anew.
func openRecords(ctx context.Context, b *Builder) (*metadata.Store, error) {
	file := filepath.Join(b.cfg.Root, recordsFile)
	if err := b.matchStore(ctx); err != nil {
		return nil, err
	}
	records, err := metadata.NewStore(file)
	if !errors.Is(err, bolterrors.ErrInvalid) && !errors.Is(err, bolterrors.ErrChecksum) {
		return records, err
	}
	b.log.Warn("the build cache is damaged; starting an empty one", "file", file, "err", err)
	if err := os.Remove(file); err != nil {
		return nil, err
	}
	if err := b.matchStore(ctx); err != nil {
		return nil, err
	}
	return metadata.NewStore(file)
}

const recordsFile = "records.db"

// storeLease ties the cache's records to the image store that holds its layers.
const storeLease = "skein-build-cache"

// matchStore starts the cache anew when the image store has lost its layers: a daemon that knows no builds drops all leases when it opens the store,
// and BuildKit would look for the missing layers for ever.
func (b *Builder) matchStore(ctx context.Context) error {
	ctx = b.cfg.Images.Context(ctx)
	lm, root := b.leases(), b.cfg.Root
	_, err := lm.Create(ctx, leases.WithID(storeLease+b.id))
	switch {
	case errdefs.IsAlreadyExists(err):
		if _, err := os.Stat(filepath.Join(root, recordsFile)); err == nil {
			return nil
		}
		// The records are lost: nobody knows what the cache's leases hold.
		if err := lm.deleteAll(ctx); err != nil {
			return err
		}
		if _, err := lm.Create(ctx, leases.WithID(storeLease+b.id)); err != nil {
			return err
		}
	case err != nil:
		return err
	}
	if err := os.RemoveAll(root); err != nil {
		return err
	}
	return os.MkdirAll(root, 0o700)
}

func newWorker(ctx context.Context, b *Builder, records *metadata.Store) (*nodeWorker, error) {
	parts, root := b.cfg.Images, b.cfg.Root
	id, err := base.ID(root)
	if err != nil {
		return nil, err
	}
	// Where BuildKit mounts everything else, too: the owner of the process may have made that private.
	mounts, err := os.MkdirTemp("", "buildkit-shared")
	if err != nil {
		return nil, err
	}
	var noImages atomic.Bool
	blobs := containerdsnapshot.NewContentStore(parts.Content, parts.Namespace)
	w, err := base.NewWorker(ctx, base.WorkerOpt{
		ID:            id,
		Root:          root,
		Labels:        map[string]string{label.Snapshotter: parts.SnapshotterName, label.Executor: "skein"},
		Platforms:     []ocispec.Platform{platforms.Normalize(platforms.DefaultSpec())},
		GCPolicy:      cachePolicy(root, b.cfg.MaxCacheBytes),
		Executor:      newExecutor(b.cfg.Runner),
		Snapshotter:   containerdsnapshot.NewSnapshotter(parts.SnapshotterName, parts.Snapshots, parts.Namespace, nil),
		ContentStore:  blobs,
		Applier:       applier{parts},
		Differ:        walking.NewWalkingDiff(blobs),
		ImageStore:    scopedImages{parts.Images, parts, &noImages, b.mayRead},
		RegistryHosts: parts.RegistryHosts,
		LeaseManager:  leaseutil.WithNamespace(b.leases(), parts.Namespace),
		GarbageCollect: func(ctx context.Context) (gc.Stats, error) {
			return nil, parts.Collect(parts.Context(ctx))
		},
		MetadataStore: records,
		MountPoolRoot: mounts,
		// Builds share unpacked layers with pulls. By default BuildKit keeps a copy of its own, because its older versions did not check a
		// layer's content against the digest that names it. Here both applier and the image store check that.
		UseCommonSnapshotIDs: true,
	})
	if err != nil {
		return nil, err
	}
	return wrapWorker(w, b, &noImages)
}

func newSolver(ctx context.Context, b *Builder, w *nodeWorker, links *bboltcachestorage.Store, past *history) (*solver, error) {
	workers := &worker.Controller{}
	if err := workers.Add(w); err != nil {
		return nil, err
	}
	hosts, blobs := b.cfg.Images.RegistryHosts, w.ContentStore()
	compiledIn := forwarder.NewGatewayForwarder(workers.Infos(), buildDockerfile)
	var entitled []string
	if !b.isConfined() {
		entitled = []string{string(entitlements.EntitlementNetworkHost)} // as docker: host network yes, no sandbox no
	}
	keys := bksolver.NewCacheManager(ctx, "local", boundedKeys{links}, worker.NewCacheResultStorage(workers))
	c, err := control.NewController(control.Opt{
		SessionManager:   b.sessions,
		WorkerController: workers,
		Frontends:        map[string]frontend.Frontend{"dockerfile.v0": compiledIn, "gateway.v0": syntaxFrontend{compiledIn}},
		CacheManager:     keys,
		CacheStore:       links,
		ResolveCacheImporterFuncs: map[string]remotecache.ResolveCacheImporterFunc{
			"local": local.ResolveCacheImporterFunc(b.sessions), "registry": registry.ResolveCacheImporterFunc(b.sessions, blobs, hosts),
		},
		ResolveCacheExporterFuncs: map[string]remotecache.ResolveCacheExporterFunc{
			"inline": inline.ResolveCacheExporterFunc(), "local": local.ResolveCacheExporterFunc(b.sessions),
			"registry": registry.ResolveCacheExporterFunc(b.sessions, hosts),
		},
		Entitlements:   entitled,
		HistoryDB:      past,
		GracefulStop:   past.closed,
		HistoryConfig:  &config.HistoryConfig{MaxEntries: new(int64(maxHistory))},
		LeaseManager:   w.LeaseManager(),
		ContentStore:   blobs,
		GarbageCollect: w.GarbageCollect,
	})
	if err != nil {
		return nil, fmt.Errorf("start BuildKit: %w", err)
	}
	s := &solver{control: c, worker: w, keys: keys, server: newServer(b)}
	c.Register(s.server)
	return s, nil
}
