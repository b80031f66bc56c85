package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/distribution/reference"
	mobybuild "github.com/moby/moby/api/types/build"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/access"
	"skein/agent/dockerapi"
	"skein/agent/engine"
	"skein/agent/engine/buildstep"
	"skein/agent/images/share"
	"skein/runtime"
	"skein/runtime/build"
	"skein/runtime/image"
)

// builder translates between the API's words and those of package build, which knows no API.
type builder struct{ *build.Builder }

// newBuilder starts nothing: the first build does.
// buildDir is where the records of the build cache are.
func buildDir(stateDir string) string { return filepath.Join(stateDir, "build") }

func newBuilder(cfg Config, images image.Store, eng *engine.Engine, sup runtime.Supervisor, share *share.Share, isOutside func(string) bool,
	log *slog.Logger) (builder, error) {
	parts, err := image.PartsOf(images)
	if err != nil {
		return builder{}, err
	}
	log = log.With("component", "builder")
	b, err := build.New(build.Config{
		Root: buildDir(cfg.StateDir), Images: parts, Runner: buildstep.New(eng.Transients, sup, log), MaxCacheBytes: cfg.buildCache, Logger: log,
		Built: eng.Bus.EmitBuilt,
		Named: func(ctx context.Context, name string, target ocispec.Descriptor) {
			if err := share.MoveName(ctx, name, target, "build"); err != nil {
				build.Say(ctx, "WARNING: "+err.Error())
			}
		},
		FetchBase: clusterBases{share, images, parts}.fetch,
		IsOutside: isOutside,
	})
	return builder{b}, err
}

// clusterBases gives builds the images that were named on other nodes.
type clusterBases struct {
	share *share.Share
	store image.Store
	parts image.Parts
}

// fetch is build.Config.FetchBase. As for services, a name that a manager gave comes before the registry, and a worker's last.
func (c clusterBases) fetch(ctx context.Context, base build.Base) (digest.Digest, error) {
	local, _ := c.parts.Images.Get(c.parts.Context(ctx), base.Name) // empty if the node has no such name
	rec, err := c.share.FindBase(ctx, base.Name)
	if rec == nil {
		return "", err
	}
	d := digest.Digest(rec.Digest)
	isPinned := strings.Contains(base.Name, "@")
	// What a person has pulled or built here since the name was recorded counts, as with Docker.
	localCounts := local.Target.Digest == d || local.UpdatedAt.After(time.Unix(0, rec.Meta.GetUpdated()))
	if !base.Missing && !isPinned && (localCounts || !rec.ByManager) {
		return "", nil
	}
	named, err := reference.ParseNormalizedNamed(base.Name)
	if err == nil {
		_, err = c.store.Pull(ctx, named.Name()+"@"+rec.Digest, image.PullOptions{Platform: base.Platform})
	}
	if err != nil {
		return "", fmt.Errorf("the cluster's image of this name cannot be fetched: %w", err)
	}
	return d, nil
}

// of returns the builder for a request: the node's, or the confined one of a user who is no admin.
func (b builder) of(ctx context.Context) (*build.Builder, error) {
	rights := access.BuildsOf(ctx)
	if rights == nil {
		return b.Builder, nil
	}
	return b.Confined(build.Scope{Owner: rights.Owner(), MayRead: rights.MayRead, MayWrite: rights.MayWrite, MayLimit: rights.MayLimit})
}

// ServeHTTP implements dockerapi.Builder.
func (b builder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	own, err := b.of(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	own.ServeHTTP(w, r)
}

// ServeSession implements dockerapi.Builder.
func (b builder) ServeSession(ctx context.Context, conn net.Conn, header http.Header) error {
	own, err := b.of(ctx)
	if err != nil {
		return err
	}
	return own.ServeSession(ctx, conn, header)
}

// BuildImage implements dockerapi.Builder.
func (b builder) BuildImage(ctx context.Context, r dockerapi.BuildRequest, p dockerapi.BuildProgress) (string, error) {
	req := build.Request{
		ID: r.ID, Context: r.Context, Remote: r.Remote, Session: r.Session, Credentials: map[string]build.Credential{},
		Tags: r.Tags, Dockerfile: r.Dockerfile, Target: r.Target, Platform: r.Platform, Args: r.Args, Labels: r.Labels, CacheFrom: r.CacheFrom,
		NoCache: r.NoCache, Pull: r.Pull, Network: r.Network, Hosts: r.ExtraHosts, ShmBytes: r.ShmSize, CgroupParent: r.Resources.CgroupParent,
		Resources: build.Resources{
			MemoryBytes: r.Resources.Memory, MemorySwapBytes: r.Resources.MemorySwap, CPUShares: uint64(r.Resources.CPUShares),
			CPUPeriod: uint64(r.Resources.CPUPeriod), CPUQuota: r.Resources.CPUQuota, CPUs: r.Resources.CpusetCpus, MemNodes: r.Resources.CpusetMems,
		},
		Output: r.Output, OutputAttrs: r.OutputAttrs,
	}
	for _, u := range r.Resources.Ulimits {
		req.Ulimits = append(req.Ulimits, build.Ulimit{Name: u.Name, Soft: u.Soft, Hard: u.Hard})
	}
	for host, a := range r.Auths {
		c := build.Credential{Username: a.Username, Secret: a.Password}
		if a.IdentityToken != "" {
			c = build.Credential{Secret: a.IdentityToken}
		}
		req.Credentials[host] = c
	}
	return b.Build(ctx, req, build.Progress(p))
}

// BuildCancel implements dockerapi.Builder.
func (b builder) BuildCancel(id string) { b.Cancel(id) }

// BuildCachePrune implements dockerapi.BuildCache.
func (b builder) BuildCachePrune(ctx context.Context, o dockerapi.BuildCachePrune) (mobybuild.CachePruneReport, error) {
	return b.Prune(ctx, build.PruneOptions{
		All: o.All, ReservedBytes: o.ReservedSpace, MaxBytes: o.MaxUsedSpace, MinFreeBytes: o.MinFreeSpace, Filters: o.Filters,
	})
}

// BuildCacheUsage implements dockerapi.BuildCache.
func (b builder) BuildCacheUsage(ctx context.Context) ([]mobybuild.CacheRecord, error) {
	return b.Usage(ctx)
}
