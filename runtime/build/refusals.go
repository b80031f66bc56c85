package build

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"skein/runtime/build/client"
	"skein/runtime/errkind"
)

// All that a confined Builder allows is listed in this file: calls, options, sources and steps.

// confinedAttrs are the options of the frontend; those that end in a colon begin a name.
var confinedAttrs = []string{
	"filename", "dockerfilekey", "target", "platform", "no-cache", "image-resolve-mode", "force-network-mode", "add-hosts", "ulimit", "shm-size",
	"attest:provenance", "attest:sbom", "build-arg:", "label:", "context:",
}

func adminsOnly(what, fix string) error {
	return errkind.Denied("only an admin's build may %s: %s", what, fix)
}

var (
	errHostNetwork = adminsOnly("use the host's network", `remove "network: host" and RUN --network=host`)
	errOtherCall   = status.Error(codes.PermissionDenied, adminsOnly("make this call", "build with skein deploy --build").Error())
)

// confineCalls lets a client start builds.
func (b *Builder) confineCalls(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if !b.isConfined() {
		return next(ctx, req)
	}
	if info.FullMethod != controlapi.Control_Solve_FullMethodName {
		return nil, errOtherCall
	}
	r := req.(*controlapi.SolveRequest)
	if err := b.checkSolve(ctx, r); err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	r.Internal = true // no history, which nobody could read
	if r.FrontendAttrs == nil {
		r.FrontendAttrs = map[string]string{}
	}
	// BuildKit finds the cache mounts that are in use in a table of the whole process.
	r.FrontendAttrs["build-arg:BUILDKIT_CACHE_MOUNT_NS"] = b.id
	return next(ctx, r)
}

// confineStreams lets a client follow its builds.
func (b *Builder) confineStreams(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if b.isConfined() && info.FullMethod != controlapi.Control_Status_FullMethodName {
		return errOtherCall
	}
	return next(srv, stream)
}

func (b *Builder) checkSolve(ctx context.Context, r *controlapi.SolveRequest) error {
	switch {
	case r.FrontendAttrs["force-network-mode"] == "host":
		return errHostNetwork
	case len(r.Entitlements) > 0:
		return adminsOnly(fmt.Sprintf("have the entitlements %.200q", r.Entitlements), "remove them")
	case r.FrontendAttrs["context"] != "":
		return adminsOnly("have the daemon fetch its context", "check it out, and name the directory")
	case proto.Size(r.Cache) > 0:
		return adminsOnly("import or export a cache", "remove cache_from and cache_to; the node keeps a cache for you")
	case len(r.Exporters) != 1 || r.Exporters[0].Type != exporterMoby || len(r.Exporters[0].Attrs) != 1:
		return adminsOnly("push, or make anything but an image with a name", "build with skein deploy --build")
	}
	known := &controlapi.SolveRequest{
		Ref: r.Ref, Session: r.Session, Frontend: "dockerfile.v0", FrontendAttrs: r.FrontendAttrs, Cache: r.Cache, Exporters: r.Exporters,
		ExporterDeprecated: r.ExporterDeprecated, ExporterAttrsDeprecated: r.ExporterAttrsDeprecated,
	}
	if !proto.Equal(r, known) {
		return adminsOnly("be anything but that of a Dockerfile", "build with skein deploy --build")
	}
	r.ExporterDeprecated, r.ExporterAttrsDeprecated = "", nil // clients repeat the exporter there
	for _, key := range slices.Sorted(maps.Keys(r.FrontendAttrs)) {
		if prefix, _, _ := strings.Cut(key, ":"); !slices.Contains(confinedAttrs, key) && !slices.Contains(confinedAttrs, prefix+":") {
			return adminsOnly(fmt.Sprintf("have the option %.80q", key), "remove it")
		}
	}
	return b.checkNames(ctx, r.Exporters[0].Attrs[string(exptypes.OptKeyName)])
}

func (b *Builder) checkNames(ctx context.Context, list string) error {
	names, err := client.Names(list)
	if err != nil {
		return err
	}
	if names == "" || names == "*" {
		return adminsOnly("make an image without a name", "give it one")
	}
	for name := range strings.SplitSeq(names, ",") {
		if err := b.scope.Load().MayWrite(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// mayRead returns nil if builds may have the node's or the cluster's image of a name.
func (b *Builder) mayRead(ctx context.Context, image string) error {
	if !b.isConfined() {
		return nil
	}
	if s := b.scope.Load(); s != nil {
		return s.MayRead(ctx, image)
	}
	return errkind.Denied("image %s: this cache is open to be pruned, not to build", image)
}

// checkSource allows the client's files, and images. All else the daemon would fetch, as root and from the host's network.
func (b *Builder) checkSource(ctx context.Context, source string) error {
	if !b.isConfined() || strings.HasPrefix(source, "local://") {
		return nil
	}
	image, ok := strings.CutPrefix(source, "docker-image://")
	if !ok {
		return adminsOnly(fmt.Sprintf("have the daemon fetch %.200q", source), "fetch it in a RUN step, or put it into the context")
	}
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return err
	}
	if s := b.scope.Load(); s != nil && s.MayReadDigest != nil {
		if err := s.MayReadDigest(ctx, image); err != nil {
			return err
		}
	}
	if outside := b.cfg.IsOutside; outside != nil && outside(reference.Domain(named)) {
		return nil
	}
	return b.mayRead(ctx, image) // such a registry trusts the daemon, not the client
}

// confinedRunner checks each step as it would run, whichever option or line of the Dockerfile has made it so.
type confinedRunner struct {
	Runner
	b *Builder
}

// Start implements Runner.
func (r confinedRunner) Start(ctx context.Context, s Step) (Container, error) {
	switch {
	case s.Privileged || s.CgroupParent != "":
		return nil, adminsOnly("have privileges or a cgroup parent", "remove the option")
	case s.Network == "":
		s.Network = NetworkSeparate
		s.RejectMetadata = !r.b.scope.Load().AllowMetadata
	case s.Network != "none":
		return nil, errHostNetwork
	}
	for _, u := range s.Ulimits {
		if err := r.b.scope.Load().MayLimit(u.Name); err != nil {
			return nil, err
		}
	}
	return r.Runner.Start(ctx, s)
}
