package proxy

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// openGRPCStream runs the task "a", and returns once a call through the proxy has reached it. The client's side stays open.
func (r *rig) openGRPCStream(handle func(grpc.ServerStream) error) (*grpc.Server, grpc.ClientStream) {
	arrived := make(chan struct{})
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		close(arrived)
		return handle(stream)
	}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	go server.Serve(listener)
	r.t.Cleanup(server.Stop)

	r.service("rpc", "rpc.test", nil)
	r.endpoint("rpc", "a", 1, listener.Addr().(*net.TCPAddr).Port)

	conn, err := grpc.NewClient("passthrough:///rpc.test:80", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return r.dial(ctx, "", addr) }))
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })

	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	r.t.Cleanup(cancel)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/chat.Chat/Talk")
	r.must(err)
	select {
	case <-arrived:
	case <-ctx.Done():
		r.t.Fatal("the call has not reached the task")
	}
	return server, stream
}

// drainGRPCTask takes that task out of rotation.
func (r *rig) drainGRPCTask() *backend {
	task := r.table.Load().find("rpc.test", "/").rotation.Load().rest.backends[0]
	r.state("a", stateDraining)
	return task
}

func TestDrainEndsGRPCStreamWithUnavailable(t *testing.T) {
	const drained = "Unavailable desc = " + drainMessage
	endStreams := func(r *rig, _ *grpc.Server) { r.drainGRPCTask().drain.Begin(time.Nanosecond) }
	stopTask := func(r *rig, server *grpc.Server) {
		r.drainGRPCTask()
		server.Stop()
	}

	for _, tc := range []struct {
		name     string
		messages int
		end      func(*rig, *grpc.Server)
		want     string
	}{
		{name: "idle", messages: 1, end: endStreams, want: drained},
		{name: "busy", messages: 1000, end: endStreams, want: drained},
		{name: "the task stops first", messages: 1, end: stopTask, want: drained},
		{name: "no header until the task stops", end: stopTask, want: "code = Unavailable"},
		{name: "a crash is no drain", messages: 1, end: func(_ *rig, server *grpc.Server) { server.Stop() }, want: "RST_STREAM"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			server, stream := r.openGRPCStream(func(stream grpc.ServerStream) error {
				for range tc.messages {
					if err := stream.SendMsg(wrapperspb.Bytes(make([]byte, 300_000))); err != nil {
						return err
					}
				}
				<-t.Context().Done()
				return nil
			})
			if tc.messages > 0 {
				r.must(stream.RecvMsg(&wrapperspb.BytesValue{}))
			}

			tc.end(r, server)
			var err error
			for err == nil {
				err = stream.RecvMsg(&wrapperspb.BytesValue{})
			}
			r.want(err.Error(), tc.want)

			r.await("the end of the stream", func() bool { return r.open.Load() == 0 })
			if report, _ := r.traffic("rpc").take(); tc.want == drained && report.Revisions[1].Errors > 0 {
				t.Error("the drain counts as an error of the task")
			}
		})
	}
}

func TestSlowGRPCCallOutlastsTheStreams(t *testing.T) {
	r := newRig(t)
	_, stream := r.openGRPCStream(func(stream grpc.ServerStream) error {
		var request wrapperspb.StringValue
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		return stream.SendMsg(&request)
	})

	r.drainGRPCTask().drain.Begin(time.Nanosecond)
	r.must(stream.SendMsg(wrapperspb.String("result")))
	r.must(stream.CloseSend())

	var result wrapperspb.StringValue
	r.must(stream.RecvMsg(&result))
	r.want(result.Value, "result")
	if err := stream.RecvMsg(&result); err != io.EOF {
		t.Errorf("the call ended with %v, want OK", err)
	}
}

func TestGRPCStreamIsCutBetweenMessages(t *testing.T) {
	const empty, word = "\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x04word"
	for _, tc := range []struct {
		name       string
		read, rest int // bytes before and after the drain
	}{
		{name: "before the first message"},
		{name: "in an empty message", read: 2, rest: 3},
		{name: "between messages", read: 5},
		{name: "in a prefix", read: 6, rest: 8},
		{name: "after a prefix", read: 10, rest: 4},
		{name: "in a payload", read: 13, rest: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			stream := &grpcStream{ReadCloser: io.NopCloser(strings.NewReader(empty + word + word)), cancel: func() {}}
			if _, err := io.ReadFull(stream, make([]byte, tc.read)); err != nil {
				t.Fatal(err)
			}

			stream.drain()
			rest, err := io.ReadAll(stream)
			if err != nil || len(rest) != tc.rest || !stream.wasCut {
				t.Errorf("got %q (error: %v, cut: %v), want a cut after %d bytes", rest, err, stream.wasCut, tc.rest)
			}
		})
	}
}
