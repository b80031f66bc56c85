package transport_test

import (
	"context"
	"crypto/tls"
	"io"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/agent/cluster/identity/identitytest"
	"skein/agent/cluster/transport"
	"skein/manager/api"
)

func TestServerPingsOnlyOtherNodes(t *testing.T) {
	ca := identitytest.New(t)
	self, other := ca.Identity(t, api.RoleManager), ca.Identity(t, api.RoleWorker)
	addr := serveGreeting(t, transport.Config{Addr: "127.0.0.1:0", NodeID: self.NodeID(), Server: self.ServerTLS(), Client: self.ClientTLS("")})
	greets(t, addr, self.ClientTLS(""))
	greets(t, addr, other.ClientTLS(""))

	own := pings(t, addr, self.ClientTLS("")) // first, so its ping would be due first
	others := pings(t, addr, other.ClientTLS(""))
	for range 2 {
		select {
		case <-own:
			t.Fatal("the node pings itself")
		case <-others:
		case <-time.After(time.Minute):
			t.Fatal("another node is not pinged")
		}
	}
}

// serveGreeting runs a port whose Server has the method that greets calls, and returns its address.
func serveGreeting(t *testing.T, cfg transport.Config) string {
	t.Helper()
	mux, err := transport.Listen(cfg)
	if err != nil {
		t.Fatal(err)
	}
	server := transport.NewServer()
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "s", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{MethodName: "hi",
		Handler: func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
			return &api.Empty{}, nil
		}}}}, nil)
	var g errgroup.Group
	g.Go(func() error { return mux.Run(t.Context()) })
	g.Go(func() error { return server.Serve(t.Context(), mux) })
	t.Cleanup(func() { _ = g.Wait() }) // either may be the first to see the end
	return mux.Addr().String()
}

// pings opens an idle HTTP/2 connection, and reports the pings that it answers.
func pings(t *testing.T, addr string, conf *tls.Config) <-chan struct{} {
	t.Helper()
	conn, err := transport.Dial(t.Context(), addr, api.ALPNGRPC, conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	frames := http2.NewFramer(conn, conn)
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		t.Fatal(err)
	}
	if err := frames.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	seen := make(chan struct{}, 64) // more than come in the time of a test
	go func() {
		for frame, err := frames.ReadFrame(); err == nil; frame, err = frames.ReadFrame() {
			if ping, ok := frame.(*http2.PingFrame); ok && frames.WritePing(true, ping.Data) == nil {
				seen <- struct{}{}
			}
		}
	}()
	return seen
}
