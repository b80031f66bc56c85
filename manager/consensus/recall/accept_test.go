package recall

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/errkind"
)

// askedNode is a node that its former leader tells to give way.
type askedNode struct {
	api.UnimplementedAgentServer
	recoverypb.UnimplementedNodeServer
	refusal error
	answer  recoverypb.Answer_State
}

func (*askedNode) Ping(context.Context, *api.Empty) (*api.Pong, error) { return &api.Pong{}, nil }

func (n *askedNode) GiveWay(context.Context, *recoverypb.Claim) (*recoverypb.Answer, error) {
	return &recoverypb.Answer{}, api.ToGRPC(n.refusal)
}

func (n *askedNode) Announce(context.Context, *recoverypb.Claim) (*recoverypb.Answer, error) {
	return &recoverypb.Answer{State: n.answer}, nil
}

func TestAcceptNamesOnlyNodesThatDoNotFollow(t *testing.T) {
	denied := errkind.Denied("only managers may do this")
	unavailable := errkind.Unavailable("no route to host")

	tests := []struct {
		name      string
		addr      string
		node      *askedNode
		unreached bool
	}{
		{name: "it gives way", addr: "node", node: &askedNode{answer: recoverypb.Answer_HAS_LEADER}},
		{name: "it has followed already", addr: "node", node: &askedNode{refusal: denied, answer: recoverypb.Answer_FOLLOWS}},
		{name: "it is a manager there, and slow to refuse", addr: "node", node: &askedNode{refusal: context.DeadlineExceeded, answer: recoverypb.Answer_FOLLOWS}},
		{name: "the recovered manager has its address", addr: "rival", node: &askedNode{refusal: unavailable, answer: recoverypb.Answer_WAITS}},
		{name: "it refuses, and does not follow", addr: "node", node: &askedNode{refusal: denied, answer: recoverypb.Answer_REFUSES}, unreached: true},
		{name: "it is out of reach", addr: "node", node: &askedNode{refusal: unavailable, answer: recoverypb.Answer_WAITS}, unreached: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			listener := bufconn.Listen(1 << 16)
			server := grpc.NewServer()
			api.RegisterAgentServer(server, test.node)
			recoverypb.RegisterNodeServer(server, test.node)
			go server.Serve(listener)
			defer server.Stop()

			dial := func(_, addr string) (*grpc.ClientConn, error) {
				connect := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
				return grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(connect))
			}
			r := New(Config{Env: feature.Env{Store: storeWithWorker(t, test.addr), DialNode: dial, Log: slog.New(slog.DiscardHandler)}})
			r.rival = &recoverypb.Claim{Generation: 7, Manager: "rival"}
			r.rivalAt = time.Now()

			status, err := r.accept(t.Context(), feature.Request{})
			if err != nil {
				t.Fatal(err)
			}
			if got := slices.Contains(status.Unreached, "w"); got != test.unreached {
				t.Errorf("unreached nodes: %v, want the worker among them: %v", status.Unreached, test.unreached)
			}
		})
	}
}

func storeWithWorker(t *testing.T, addr string) *store.Store {
	st, _ := storetest.New()
	cluster := &api.ClusterRecord{Id: "cluster", SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", OverlayBits: 20, DataPort: 4789}
	worker := &api.NodeRecord{Id: "worker", Hostname: "w", Role: api.RoleWorker, RpcAddr: addr}

	_, err := st.Update(t.Context(), func(tx store.WriteTx) error {
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: worker}})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return st
}
