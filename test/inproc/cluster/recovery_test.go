package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"skein/agent/identity"
	"skein/agent/transport"
	"skein/manager/api"
	"skein/manager/recovery"
	"skein/manager/store"
)

// recovered makes a stopped manager the only one of its cluster, as the daemon does.
func (n *node) recovered(t *testing.T) *node {
	t.Helper()
	s, err := recovery.Read(n.dir, nil, logger())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Take(recovery.Self{NodeID: n.id.NodeID(), Hostname: "survivor", RPCAddr: n.addr, UnderlayAddr: "127.0.0.1"}, time.Now()); err != nil {
		t.Fatal(err)
	}
	again := start(t, n.dir, n.addr)
	eventually(t, patience, "the survivor leads", again.mgr.IsLeader)
	return again
}

// TestMajorityLost: two of three managers are lost, and the third goes on with everything. When both return at once, with a majority of their
// own and a write that only they have, they follow the one that was recovered, get a worker's certificate, and bring nothing back.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	ns := three(t)
	ns[0].mustCreate(t, "kept")
	before := ns[0].cluster(t)
	eventually(t, patience, "all have it", func() bool { return ns[1].mgr.Store().Version() == ns[0].mgr.Store().Version() })
	a, b, c := ns[0], ns[1], ns[2]
	a.stop()
	b.mustCreate(t, "of-the-past") // the others go on for a while
	b.stop()
	c.stop()

	a = a.recovered(t)
	after := a.cluster(t)
	if after.ID != before.ID || after.JoinTokens != before.JoinTokens || after.TLSInfo.TrustRoot != before.TLSInfo.TrustRoot {
		t.Error("the recovered cluster has another id, other tokens or another root")
	}
	if got := a.services(t); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("services after the recovery: %v", got)
	}
	if got := len(a.mgr.Managers()); got != 1 {
		t.Errorf("%d managers after the recovery", got)
	}
	a.mustCreate(t, "new")

	b, c = start(t, b.dir, b.addr), start(t, c.dir, c.addr)
	eventually(t, patience, "both follow the recovered manager", func() bool {
		return b.mgr.LeaderAddr() == a.addr && c.mgr.LeaderAddr() == a.addr
	})
	for _, n := range []*node{b, c} {
		if err := n.renew(t, a); err != nil || n.id.Role() != api.RoleWorker {
			t.Errorf("certificate of a %s, %v", n.id.Role(), err)
		}
	}
	if got := a.services(t); !slices.Equal(got, []string{"kept", "new"}) {
		t.Errorf("services after the others' return: %v", got)
	}
	a.mgr.Store().View(func(tx store.ReadTx) {
		for _, n := range tx.Nodes() {
			if (n.Role == api.RoleManager) != (n.Id == a.id.NodeID()) || n.WasManager == (n.Id == a.id.NodeID()) {
				t.Errorf("node %s: role %s, was a manager: %v", n.Id, n.Role, n.WasManager)
			}
		}
	})
}

// greeting begins a session as a node's agent does, and returns the manager's first word. headers are what it tells of the cluster's generation.
func greeting(t *testing.T, id *identity.Identity, addr string, headers ...string) (*api.Welcome, error) {
	t.Helper()
	conn, err := transport.DialGRPC(addr, id.ClientTLS(api.RoleManager))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stream, err := api.NewDispatcherClient(conn).Session(metadata.AppendToOutgoingContext(ctx, headers...))
	if err != nil {
		return nil, err
	}
	_ = stream.Send(&api.AgentMessage{Kind: &api.AgentMessage_Hello{Hello: &api.Hello{Hostname: "w", RpcAddr: "127.0.0.1:1", UnderlayAddr: "127.0.0.1"}}})
	m, err := stream.Recv()
	return m.GetWelcome(), err
}

// TestNewsOfTheRecovery: the recovered manager does not know a worker that joined after its newest state, and takes it back. The worker then
// meets the former managers, who have a majority and cannot hear the recovered one: its word makes both stand down. A word that the cluster's
// root did not sign does nothing.
func TestNewsOfTheRecovery(t *testing.T) {
	t.Parallel()
	ns := three(t)
	a, b, c := ns[0], ns[1], ns[2]
	a.stop()
	leaderOf(ns[1:])
	w, err := identity.Join(within(t, patience), b.addr, b.cluster(t).JoinTokens.Worker, identity.JoinOptions{StateDir: t.TempDir(), Hostname: "w", RPCAddr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	b.stop()
	c.stop()
	a = a.recovered(t)
	welcome, err := greeting(t, w, a.addr)
	if err != nil || welcome.GetNode().GetId() != w.NodeID() {
		t.Fatalf("the worker's session: %v, %v", welcome, err)
	}
	if !w.ProvesGeneration(welcome.Generation, welcome.GenerationProof) || w.ProvesGeneration(welcome.Generation+1, welcome.GenerationProof) {
		t.Error("the proof is not one of this generation")
	}
	a.stop()

	b, c = start(t, b.dir, b.addr), start(t, c.dir, c.addr)
	b.mustCreate(t, "of-the-past")
	for _, n := range []*node{b, c} {
		if _, err := greeting(t, w, n.addr, api.GenerationHeaders(welcome.Generation+1, welcome.GenerationProof)...); strings.Contains(text(err), "was recovered") {
			t.Errorf("a generation without proof: %v", err)
		}
	}
	b.mustCreate(t, "still")
	for _, n := range []*node{b, c} {
		if _, err := greeting(t, w, n.addr, api.GenerationHeaders(welcome.Generation, welcome.GenerationProof)...); !strings.Contains(text(err), "before the cluster was recovered") {
			t.Errorf("a session with a manager of the past: %v", err)
		}
		eventually(t, patience, "the manager stands down", func() bool { return len(n.mgr.Managers()) == 0 && !n.mgr.IsLeader() })
	}
	if err := b.create(t, "too-late"); !strings.Contains(text(err), "before the cluster was recovered") {
		t.Errorf("a write to a manager that stood down: %v", err)
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
