package recall

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/removedmanagers"
	"skein/manager/store/storetest"
	"skein/runtime/errkind"
)

// formerManager notes what the recovered cluster tells it.
type formerManager struct {
	api.UnimplementedControlServer
	recoverypb.UnimplementedNodeServer
	hasLeader        bool
	announced, urged atomic.Bool
}

func (m *formerManager) GetCluster(context.Context, *api.GetRequest) (*api.Object, error) {
	if !m.hasLeader {
		return nil, api.ToGRPC(errkind.Unavailable("no leader elected"))
	}
	return &api.Object{}, nil
}

func (m *formerManager) Announce(_ context.Context, claim *recoverypb.Claim) (*recoverypb.Answer, error) {
	m.announced.Store(true)
	if claim.TakeOver {
		m.urged.Store(true)
	}
	return &recoverypb.Answer{State: recoverypb.Answer_HAS_LEADER}, nil
}

// recallWithRemoved returns the Recall of a recovered cluster that has removed the manager "b".
func recallWithRemoved(t *testing.T, former *formerManager) *Recall {
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		former.urged.Store(true) // FollowManagers
		return nil
	}))
	api.RegisterControlServer(server, former)
	recoverypb.RegisterNodeServer(server, former)
	go server.Serve(listener)
	t.Cleanup(server.Stop)

	state := storetest.NewCluster(t, nil)
	_, err := state.Update(t.Context(), func(tx store.WriteTx) error {
		c := proto.CloneOf(tx.Cluster())
		c.Generation = 7
		c.Removed = []*api.RemovedNode{{NodeId: "b", Until: time.Now().Add(time.Hour).UnixNano()}}
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
		removedmanagers.Remember(tx, &store.Node{Id: "b", Hostname: "b", RpcAddr: "b", WasManager: true})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	dial := func(addr string) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	}
	env := feature.Env{Store: state, Log: slog.New(slog.DiscardHandler), DialNode: func(_, addr string) (*grpc.ClientConn, error) { return dial(addr) }}
	return New(Config{Env: env, DialManager: dial, Prove: func(*store.Cluster) []byte { return nil }})
}

func TestRemovedManager(t *testing.T) {
	for _, test := range []struct {
		name       string
		hasLeader  bool
		wantLiving []string
	}{
		{name: "with a leader it is reported", hasLeader: true, wantLiving: []string{"b"}},
		{name: "without one it hears nothing"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				former := &formerManager{hasLeader: test.hasLeader}
				r := recallWithRemoved(t, former)
				go r.Run(t.Context(), false)

				time.Sleep(time.Minute)
				if _, err := r.beginTakeOver(t.Context(), feature.Request{}); err != nil || r.Contested() {
					t.Errorf("it holds the survivors up: %v", err)
				}

				time.Sleep(time.Minute)
				if got := r.Status().Living; !slices.Equal(got, test.wantLiving) {
					t.Errorf("living: %q, want %q", got, test.wantLiving)
				}
				if former.announced.Load() != test.hasLeader || former.urged.Load() {
					t.Errorf("told of the recovery: %v; asked to follow: %v", former.announced.Load(), former.urged.Load())
				}
			})
		})
	}
}
