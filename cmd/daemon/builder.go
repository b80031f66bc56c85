package daemon

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"time"

	mobybuild "github.com/moby/moby/api/types/build"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/access"
	"skein/agent/api/dockerapi"
	"skein/agent/engine/buildstep"
	"skein/agent/images"
	"skein/runtime/build"
	"skein/runtime/image"
)

// builder translates between the API's words and those of package build, which knows no API.
type builder struct{ *build.Builder }

// buildDir is where the records of the build cache are.
func buildDir(stateDir string) string { return filepath.Join(stateDir, "build") }

// newBuilder starts nothing: the first build does.
func (d *daemon) newBuilder() (builder, error) {
	parts, err := image.PartsOf(d.store)
	if err != nil {
		return builder{}, err
	}
	log := d.log.With("component", "builder")
	b, err := build.New(build.Config{
		Root: buildDir(d.cfg.StateDir), Images: parts, Runner: buildstep.New(d.engine.Transients, d.engine.Memory, d.supervisor, log),
		MaxCacheBytes: d.cfg.buildCache, Built: d.engine.Bus.EmitBuilt, Logger: log,
		Named: func(ctx context.Context, name string, target ocispec.Descriptor) {
			if err := d.share.MoveName(ctx, name, target, "build"); err != nil {
				build.Say(ctx, "WARNING: "+err.Error())
			}
		},
		FetchBase: func(ctx context.Context, base build.Base) (digest.Digest, error) {
			return d.images.FetchBase(ctx, base.Name, base.Platform, base.Missing)
		},
		Claim:     d.claimBuild,
		PullBase:  d.pullBase,
		IsOutside: d.registry.IsOutside,
	})
	return builder{b}, err
}

// baseLoginWait is short, because a build must work without a leader.
const baseLoginWait = 3 * time.Second

// pullBase is build.Config.PullBase. Only managers build with the cluster's login: a worker gets it for its tasks alone.
func (d *daemon) pullBase(ctx context.Context, base build.RemoteBase) (digest.Digest, error) {
	request := images.BaseRequest{Name: base.Name, Platform: base.Platform, ClientHasLogin: base.ClientHasLogin, AskAsClient: base.AskAsClient}
	if _, err := d.cluster.Control(ctx); err == nil {
		wait, cancel := context.WithTimeout(ctx, baseLoginWait)
		defer cancel()
		if request.ClusterLogin, err = d.cluster.RegistryAuth(wait, base.Name); err != nil {
			build.Say(ctx, "The cluster's registry login is not available: "+err.Error())
		}
	}
	return d.images.PullBase(ctx, request)
}

// of returns the builder for a request: the node's, or the confined one of a user who is no admin.
func (b builder) of(ctx context.Context) (*build.Builder, error) {
	rights := access.BuildsOf(ctx)
	if rights == nil {
		return b.Builder, nil
	}
	return b.Confined(build.Scope{
		Owner: rights.Owner(), MayRead: rights.MayRead, MayWrite: rights.MayWrite, MayLimit: rights.MayLimit,
		MayReadDigest: rights.MayReadDigest, AllowMetadata: rights.AllowsMetadata(),
	})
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
