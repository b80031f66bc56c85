package transport

import (
	"context"
	"math"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

// never is the keepalive time that turns gRPC's pings off.
const never = math.MaxInt64

// Server is the gRPC server of a node's port. It does not ping this node's own connections: their ends are in one process and do not die
// apart, and the pings would be a fifth of what an idle manager does. gRPC sets keepalive for a whole server, so there are two inside.
type Server struct {
	others, own *grpc.Server
}

// NewServer makes a server with ServerOptions and opts.
func NewServer(opts ...grpc.ServerOption) *Server {
	opts = slices.Concat(ServerOptions(), opts)
	return &Server{
		others: grpc.NewServer(opts...),
		own:    grpc.NewServer(append(opts, grpc.KeepaliveParams(keepalive.ServerParameters{Time: never}))...),
	}
}

// RegisterService implements grpc.ServiceRegistrar. Call it before Serve.
func (s *Server) RegisterService(desc *grpc.ServiceDesc, impl any) {
	s.others.RegisterService(desc, impl)
	s.own.RegisterService(desc, impl)
}

// Serve answers the gRPC connections of m until ctx is done or m is closed, and then closes them.
func (s *Server) Serve(ctx context.Context, m *Mux) error {
	g, ctx := errgroup.WithContext(ctx)
	for server, conns := range map[*grpc.Server]net.Listener{s.others: m.GRPC(), s.own: m.own} {
		context.AfterFunc(ctx, server.Stop)
		g.Go(func() error { return server.Serve(conns) })
	}
	return g.Wait()
}

// WithoutPings is the option for a connection to this node's own port, see Server.
func WithoutPings() grpc.DialOption {
	return grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: never})
}

// isOwn reports whether this node made the connection. A copy of its certificate on another machine does not count.
func (m *Mux) isOwn(c *Conn) bool {
	return m.nodeID != "" && c.peer.NodeID == m.nodeID && hostOf(c.RemoteAddr()) == hostOf(c.LocalAddr())
}
