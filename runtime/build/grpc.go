package build

import (
	"context"
	"maps"
	"net/http"

	"github.com/containerd/containerd/v2/defaults"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/util/grpcerrors"
	"google.golang.org/grpc"
)

// newServer makes the server of BuildKit's services.
func newServer(b *Builder) *grpc.Server {
	return grpc.NewServer(
		grpc.ChainUnaryInterceptor(b.confineCalls, equalBuilds, grpcerrors.UnaryServerInterceptor),
		grpc.ChainStreamInterceptor(b.confineStreams, grpcerrors.StreamServerInterceptor),
		grpc.MaxRecvMsgSize(defaults.DefaultMaxRecvMsgSize),
		grpc.MaxSendMsgSize(defaults.DefaultMaxSendMsgSize),
	)
}

// ServeHTTP serves BuildKit's gRPC services, what buildx speaks, over HTTP/2.
func (b *Builder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s, done, err := b.use(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer done()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)()
	s.server.ServeHTTP(w, r.WithContext(ctx))
}

// provenanceByDefault is what buildx asks for when nobody did.
const provenanceByDefault = "mode=min,inline-only=true"

// equalBuilds takes the attestation that nobody asked for out of a build: it carries the time, so that equal builds would make different
// images, and a deploy would replace every task.
func equalBuilds(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if r, ok := req.(*controlapi.SolveRequest); ok {
		maps.DeleteFunc(r.FrontendAttrs, func(k, v string) bool { return k == "attest:provenance" && v == provenanceByDefault })
	}
	return next(ctx, req)
}
