package manager

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/auth/authz"
	"skein/runtime/errkind"
)

// Control is a client of the control service for this node's own API socket: without a network, but with the same checks and forwarding as
// any request. Errors are of errdefs kinds.
func (m *Manager) Control() api.ControlClient { return api.NewControlClient(m.Local()) }

// Images is a client of the images service, as Control is of the control service.
func (m *Manager) Images() api.ImagesClient { return api.NewImagesClient(m.Local()) }

// Local calls the services in this process as this node.
func (m *Manager) Local() grpc.ClientConnInterface {
	return &localConn{
		caller: authz.Caller{NodeIdentity: api.NodeIdentity{NodeID: m.cfg.NodeID, Role: api.RoleManager, ClusterID: m.cfg.ClusterID}, Addr: authz.LocalAddr},
		outer:  m.authz.Unary(), inner: m.fwd.Unary(),
		services: m.srv.local,
	}
}

// localConn is a grpc.ClientConnInterface on services in this process.
type localConn struct {
	caller       authz.Caller
	outer, inner grpc.UnaryServerInterceptor
	services     map[*grpc.ServiceDesc]any
}

// Invoke runs a unary method's handler behind the same interceptors as on the server.
func (c *localConn) Invoke(ctx context.Context, method string, args, reply any, _ ...grpc.CallOption) error {
	caller := c.caller
	caller.User = api.AuthorFrom(ctx).User
	ctx = authz.WithCaller(ctx, caller)
	for desc, srv := range c.services {
		for _, md := range desc.Methods {
			if "/"+desc.ServiceName+"/"+md.MethodName != method {
				continue
			}
			decode := func(in any) error {
				proto.Merge(in.(proto.Message), args.(proto.Message))
				return nil
			}
			out, err := md.Handler(srv, ctx, decode, c.chain)
			if err != nil {
				return api.FromGRPC(err)
			}
			proto.Merge(reply.(proto.Message), out.(proto.Message))
			return nil
		}
	}
	return errkind.NotBuilt("%s: no such method here", method)
}

func (c *localConn) chain(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	return c.outer(ctx, req, info, func(ctx context.Context, req any) (any, error) {
		return c.inner(ctx, req, info, handler)
	})
}

// NewStream is not needed by any of them.
func (c *localConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errkind.NotBuilt("no streams within this process")
}
