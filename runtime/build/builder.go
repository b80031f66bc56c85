package build

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/buildkit/session"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

// Config of a Builder. It mounts below os.TempDir: a directory that only this process sees leaves nothing mounted when it is killed.
type Config struct {
	// Root is the directory of the build cache's records. The layers themselves are in the image store. What builds mount is below $TMPDIR, where
	// the process should have mounts of its own: see package mountns.
	Root string
	// Images is the node's image store; its parts must be open as long as the Builder is.
	Images image.Parts
	// Runner runs the processes of RUN steps.
	Runner Runner
	// MaxCacheBytes bounds the build cache: beyond it, the parts unused for longest go after a build. 0 means a tenth of the disk.
	MaxCacheBytes int64
	// IdleAfter is how long after the last request BuildKit is closed and its memory given back. 0 means two minutes.
	IdleAfter time.Duration
	// Claim, when set, is called before a result becomes an image of this node. An error fails the build.
	Claim func(ctx context.Context, target ocispec.Descriptor, names []string) error
	// Named, when set, hears of every name that a build gave to an image of this node.
	Named func(ctx context.Context, name string, target ocispec.Descriptor)
	// Built, when set, is called for every image that a build left on this node, with or without names.
	Built func(id string, names []string)
	// FetchBase, when set, may bring a base image from elsewhere into the store, as REPOSITORY@DIGEST, and returns the digest. Without one the
	// node's image or the registry's is taken; an error is shown as a warning then.
	FetchBase func(context.Context, Base) (digest.Digest, error)
	// PullBase, when set, chooses how a base's registry is asked. It returns no digest if AskAsClient has succeeded. Otherwise it brings the
	// image into the store as FetchBase does. A confined build uses it only for images that its Scope may read.
	PullBase func(context.Context, RemoteBase) (digest.Digest, error)
	// IsOutside reports whether a registry is neither on this machine nor the cluster's. Confined builds need no right to ask such a one.
	IsOutside func(registry string) bool
	// Logger may be nil.
	Logger *slog.Logger
}

// Builder makes images. BuildKit is open only while somebody builds: a node that never does pays nothing for it.
type Builder struct {
	cfg      Config
	log      *slog.Logger
	sessions *session.Manager
	contexts *contexts
	uploads  uploads

	id    string // of a confined Builder, else empty
	scope atomic.Pointer[Scope]

	ctx    context.Context // ends at Close
	cancel context.CancelFunc
	work   sync.WaitGroup // requests under way

	mu      sync.Mutex
	solver  *solver // nil before the first build and when idle
	busy    int     // requests under way
	idle    *time.Timer
	bases   []digest.Digest               // that builds have asked for since busy was 0
	cancels map[string]context.CancelFunc // of builds that gave an id

	confined map[string]*Builder // by id; under mu
}

// idleAfter is when BuildKit has cleaned up after a build, and the next build of a person at work has come.
const idleAfter = 2 * time.Minute

// New returns a Builder that has opened and started nothing yet.
func New(cfg Config) (*Builder, error) {
	if cfg.Runner == nil {
		return nil, errors.New("builder: no Runner for the processes of RUN steps")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.IdleAfter == 0 {
		cfg.IdleAfter = idleAfter
	}
	sessions, err := session.NewManager()
	if err != nil {
		return nil, fmt.Errorf("builder: %w", err)
	}
	b := &Builder{cfg: cfg, log: cfg.Logger, sessions: sessions, contexts: newContexts(), cancels: map[string]context.CancelFunc{},
		confined: map[string]*Builder{}}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b, nil
}

// errClosed is what requests get from a Builder whose daemon ends.
var errClosed = errors.New("the daemon is shutting down: build again when it runs")

// use opens BuildKit if need be and keeps it in use until done is called.
func (b *Builder) use(ctx context.Context) (_ *solver, done func(), err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return nil, nil, errClosed
	}
	if b.solver == nil {
		start := time.Now()
		s, err := openSolver(ctx, b)
		if err != nil {
			return nil, nil, fmt.Errorf("open build cache %s: %w", b.cfg.Root, err)
		}
		b.solver = s
		b.log.Info("builder started", "took", time.Since(start).Round(time.Millisecond))
	}
	b.busy++
	b.work.Add(1)
	if b.idle != nil {
		b.idle.Stop()
	}
	return b.solver, sync.OnceFunc(b.release), nil
}

func (b *Builder) release() {
	defer b.work.Done()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.busy--; b.busy == 0 && b.ctx.Err() == nil {
		b.bases = nil
		b.idle = time.AfterFunc(b.cfg.IdleAfter, b.rest)
	}
}

// rest closes BuildKit unless a request came meanwhile. The next one opens it again, with the whole cache.
func (b *Builder) rest() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.busy > 0 || b.solver == nil || b.ctx.Err() != nil {
		return
	}
	if err := b.solver.close(); err != nil {
		b.log.Warn("close the idle builder", "err", err)
	}
	b.solver = nil
	runtime.GC() // buffers in pools go with the second collection
	debug.FreeOSMemory()
}

// opened returns the solver if it is open.
func (b *Builder) opened() *solver {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.solver
}

// Close ends all builds with their processes and closes the cache's files. The image store must still be open.
func (b *Builder) Close() (err error) {
	b.cancel()
	for _, c := range b.confinedInUse() {
		err = errors.Join(err, c.Close())
	}
	b.work.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idle != nil {
		b.idle.Stop()
	}
	if b.solver == nil {
		return err
	}
	return errors.Join(err, b.solver.close())
}

// ServeSession serves a client's files, secrets and credentials to its builds until the connection ends. The connection speaks HTTP/2 with
// the client as the server; header is of the request that brought it.
func (b *Builder) ServeSession(ctx context.Context, conn net.Conn, header http.Header) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)()
	return b.sessions.HandleConn(ctx, endingConn{conn, cancel}, header)
}

// endingConn tells at once when the client has gone: BuildKit's own check takes ten seconds.
type endingConn struct {
	net.Conn
	ended func()
}

// Read implements net.Conn.
func (c endingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		c.ended()
	}
	return n, err
}
