package build

import (
	"context"
	"maps"
	"net/http"
	"strings"

	"github.com/containerd/containerd/v2/defaults"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/util/grpcerrors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// newServer makes the server of BuildKit's services.
func newServer(b *Builder) *grpc.Server {
	return grpc.NewServer(
		grpc.ChainUnaryInterceptor(b.confineCalls, equalBuilds, errorsInUTF8, grpcerrors.UnaryServerInterceptor),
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

// errorsInUTF8 mends an error that quotes a Dockerfile in another encoding. gRPC cannot send it, and would reset the stream without a cause.
func errorsInUTF8(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	resp, err := next(ctx, req)
	if err == nil {
		return resp, nil
	}

	mended := status.Convert(err).Proto()
	mended.Message = strings.ToValidUTF8(mended.Message, "\uFFFD")
	return resp, status.ErrorProto(mended)
}
