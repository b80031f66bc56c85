package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"skein/agent/telemetry"
	"skein/manager/api"
)

const (
	// A server notices a dead peer after time + timeout; for clients gRPC raises the time to 10 s. An idle proxy reports every 5 s, so its
	// connection needs no ping.
	keepaliveTime    = 6 * time.Second
	keepaliveTimeout = 3 * time.Second
	// windowBytes is how much a sender may have under way: the default limit of Linux for a TCP socket. gRPC would estimate a window by
	// itself, but for that it follows each heartbeat with a ping, which triples the packets of an idle session.
	windowBytes    = 4 << 20
	maxHeaderBytes = 32 << 10
	maxStreams     = 4096 // per connection; a forwarding follower and its users share one
	// A session's connection is idle most of the time, and a leader has thousands: the default buffers would take 64 KiB of each.
	bufferBytes = 8 << 10
)

// ServerOptions are the options of a gRPC server on the GRPC listener: its connections' TLS state, size and stream bounds, keepalive.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		telemetry.TraceServerOption(),
		grpc.Creds(muxCredentials{}),
		grpc.MaxRecvMsgSize(api.MaxMessageBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.StaticStreamWindowSize(windowBytes),
		grpc.StaticConnWindowSize(windowBytes),
		grpc.ReadBufferSize(bufferBytes),
		grpc.WriteBufferSize(bufferBytes),
		grpc.SharedWriteBuffer(true),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.InTapHandle((&streamCount{open: map[string]int{}}).admit),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveTime, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveTime / 2, PermitWithoutStream: true}),
	}
}

// reconnect has a node reached soon after its return. Calls fail at once between two attempts, and gRPC's own pauses grow to 120 s.
var reconnect = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
	MinConnectTimeout: 20 * time.Second, // gRPC's default, for the handshake with a busy node
}

// dialTCP gives up before the kernel's pauses between SYNs get long, so that a new attempt begins.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: 5 * time.Second, KeepAlive: -1} // gRPC has its own pings
	return dialer.DialContext(ctx, "tcp", addr)
}

// ClientOptions are the options of a gRPC client connection to another node; conf decides whom to trust.
func ClientOptions(conf *tls.Config) []grpc.DialOption {
	return []grpc.DialOption{
		telemetry.TraceDialOption(),
		grpc.WithNoProxy(), // The daemon's HTTPS_PROXY is for registries and other outside servers.
		grpc.WithTransportCredentials(muxCredentials{client: conf}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(api.MaxMessageBytes), grpc.MaxCallSendMsgSize(api.MaxMessageBytes)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout}),
		grpc.WithConnectParams(reconnect),
		grpc.WithContextDialer(dialTCP),
	}
}

// FixedWindows are the options for a connection to a manager, see windowBytes. Connections to nodes keep gRPC's small first window,
// because a manager may read the logs of a thousand nodes for one slow client.
func FixedWindows() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes)}
}

// DialGRPC makes a gRPC client connection to a node's port. It connects when first used.
func (m *Mux) DialGRPC(addr string, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	return DialGRPC(addr, m.client, opts...)
}

// DialGRPC makes a gRPC client connection to a node's port with its own TLS configuration.
func DialGRPC(addr string, conf *tls.Config, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+addr, append(ClientOptions(conf), opts...)...)
}

// muxCredentials tells gRPC about TLS that was or is set up outside of it.
type muxCredentials struct{ client *tls.Config }

func (c muxCredentials) ClientHandshake(ctx context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if c.client == nil {
		return nil, nil, errors.New("no TLS client configuration")
	}
	conf := c.client.Clone()
	conf.NextProtos = []string{api.ALPNGRPC}
	tc := tls.Client(withRawCalls(raw), conf)
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, nil, err
	}
	return tc, tlsInfo(tc), nil
}

func (c muxCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	mc, ok := conn.(*Conn)
	if !ok {
		return nil, nil, errors.New("connection did not come through the node port")
	}
	return mc, tlsInfo(mc.Conn), nil
}

func tlsInfo(tc *tls.Conn) credentials.TLSInfo {
	return credentials.TLSInfo{State: tc.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
}

func (c muxCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (c muxCredentials) Clone() credentials.TransportCredentials { return c }

func (c muxCredentials) OverrideServerName(string) error { return nil }
