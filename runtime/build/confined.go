package build

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/opencontainers/go-digest"
)

// Scope is a client that is not root on the node, and what it may do. Each function returns nil, or an error that names the fix. Images are
// named in full.
type Scope struct {
	// Owner is whose builds these are. Owners share no cache, cache mount, session or progress.
	Owner string
	// MayRead decides whether an image of the node or the cluster may be a base. Every other name is left to its registry.
	MayRead func(ctx context.Context, image string) error
	// MayReadDigest, when set, decides on every base, also one of a registry: the node's content is found by digest, under any name.
	MayReadDigest func(ctx context.Context, image string) error
	// MayWrite decides whether a result may get a name.
	MayWrite func(ctx context.Context, image string) error
	// MayLimit decides whether steps may have a ulimit.
	MayLimit func(name string) error
	// AllowMetadata lets steps reach the cloud's metadata service.
	AllowMetadata bool
}

// confinedShare: the cache of each confined Builder takes at most a quarter of what the node's own may.
const confinedShare = 4

// Confined returns the Builder of a Scope's owner, to serve ServeHTTP and ServeSession. It has a BuildKit of its own: within one, equal steps share
// their results whatever secrets they had, and a client may claim the files that another has sent. The newest Scope of an owner counts.
func (b *Builder) Confined(s Scope) (*Builder, error) {
	sum := sha256.Sum256([]byte(s.Owner))
	c, err := b.confinedByID(hex.EncodeToString(sum[:16]))
	if err == nil {
		c.scope.Store(&s)
	}
	return c, err
}

// confinedRoot is not below Root, which is emptied when its cache starts anew.
func (b *Builder) confinedRoot() string { return b.cfg.Root + "-confined" }

func (b *Builder) confinedByID(id string) (*Builder, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return nil, errClosed
	}
	if c := b.confined[id]; c != nil {
		return c, nil
	}
	c, err := New(b.cfg)
	if err != nil {
		return nil, err
	}
	c.id, c.cfg.Root, c.cfg.Runner = id, filepath.Join(b.confinedRoot(), id), confinedRunner{b.cfg.Runner, c}
	c.cfg.MaxCacheBytes = max(1, cacheLimit(filepath.Dir(b.cfg.Root), b.cfg.MaxCacheBytes)/confinedShare)
	if fetch := b.cfg.FetchBase; fetch != nil {
		c.cfg.FetchBase = func(ctx context.Context, base Base) (digest.Digest, error) {
			if c.mayRead(ctx, base.Name) != nil {
				return "", nil
			}
			return fetch(ctx, base)
		}
	}
	b.confined[id] = c
	return c, nil
}

func (b *Builder) isConfined() bool { return b.id != "" }

// confinedInUse lists the confined Builders that were asked for since the start.
func (b *Builder) confinedInUse() []*Builder {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.confined))
}

// withConfined lists b and the confined Builders that have a cache.
func (b *Builder) withConfined() ([]*Builder, error) {
	dirs, err := os.ReadDir(b.confinedRoot())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the build caches of users: %w", err)
	}
	all := []*Builder{b}
	for _, dir := range dirs {
		c, err := b.confinedByID(dir.Name())
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}
