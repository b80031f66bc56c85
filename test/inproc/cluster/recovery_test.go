package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/metadata"

	"skein/agent/cluster/identity"
	"skein/agent/cluster/transport"
	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/consensus/recovery"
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
// own and a write that only they have, they go on as a cluster of their own. The recovered one has only a worker's certificate for them.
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
	b.mustCreate(t, "lives-on")
	if got := c.services(t); !slices.Equal(got, []string{"kept", "lives-on", "of-the-past"}) {
		t.Errorf("services of the former managers: %v", got)
	}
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

	b.stop()
	c.stop()
	survivesRestarts(t, a)
}

// TestReturnedManagersSurviveRestarts: each manager starts from the recovery's snapshot, in which the two that returned are former ones.
func TestReturnedManagersSurviveRestarts(t *testing.T) {
	t.Parallel()
	lost := three(t)
	lost[0].mustCreate(t, "kept")
	for _, n := range lost {
		n.stop()
	}

	ns := []*node{lost[0].recovered(t)}
	for _, n := range lost[1:] {
		ns = append(ns, n.returnTo(t, ns[0]))
		eventually(t, patience, "one more manager", func() bool { return len(leaderOf(ns).mgr.Managers()) == len(ns) })
	}
	survivesRestarts(t, ns...)
}

// returnTo takes a stopped manager through the steps of its daemon: it becomes a worker of the recovered cluster, and then a manager.
func (n *node) returnTo(t *testing.T, leader *node) *node {
	t.Helper()
	if err := errors.Join(n.renew(t, leader), os.RemoveAll(filepath.Join(n.dir, "raft"))); err != nil {
		t.Fatal(err)
	}

	open(t, leader, n.id, &api.Hello{Hostname: "returned", RpcAddr: n.addr, Role: api.RoleWorker, FeatureLevel: api.FeatureLevel})
	eventually(t, patience, "it has its role back", func() bool { return n.renew(t, leader) == nil && n.id.Role() == api.RoleManager })
	return start(t, n.dir, n.addr, leader.addr)
}

// survivesRestarts ends each test of a recovery: it restarts the managers one at a time, and then all at once.
func survivesRestarts(t *testing.T, ns ...*node) {
	t.Helper()
	written := leaderOf(ns).services(t)
	eachTakesAWrite := func() {
		t.Helper()
		for _, n := range ns {
			name := fmt.Sprint("written-", len(written))
			n.mustCreate(t, name)
			written = append(written, name)
		}
	}

	for i, n := range ns {
		ns[i] = n.restart(t)
		eachTakesAWrite()
	}

	for _, n := range ns {
		n.stop()
	}
	for i, n := range ns {
		ns[i] = start(t, n.dir, n.addr)
	}
	eachTakesAWrite()

	slices.Sort(written)
	if got := leaderOf(ns).services(t); !slices.Equal(got, written) {
		t.Errorf("services after the restarts: %v, want %v", got, written)
	}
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
// meets the former managers, who have a majority and cannot hear the recovered one: they refuse it, and go on. Only the word of a manager's own
// agent makes it stand down, if the cluster's root signed it.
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
	news := api.GenerationHeaders(welcome.Generation, welcome.GenerationProof)
	own := func(n *node) []string { return []string{recoverypb.AddressHeader, n.addr} }
	for _, n := range []*node{b, c} {
		if _, err := greeting(t, n.id, n.addr, append(own(n), api.GenerationHeaders(welcome.Generation+1, welcome.GenerationProof)...)...); strings.Contains(text(err), "was recovered") {
			t.Errorf("a generation without proof: %v", err)
		}
		if _, err := greeting(t, w, n.addr, news...); !strings.Contains(text(err), "before the cluster was recovered") {
			t.Errorf("a session with a manager of the past: %v", err)
		}
	}
	b.mustCreate(t, "still")
	for _, n := range []*node{b, c} {
		if _, err := greeting(t, n.id, n.addr, append(own(n), news...)...); !strings.Contains(text(err), "before the cluster was recovered") {
			t.Errorf("a session with its own manager: %v", err)
		}
		eventually(t, patience, "the manager stands down", func() bool { return len(n.mgr.Managers()) == 0 && !n.mgr.IsLeader() })
	}
	if err := b.create(t, "too-late"); !strings.Contains(text(err), "before the cluster was recovered") {
		t.Errorf("a write to a manager that stood down: %v", err)
	}

	survivesRestarts(t, start(t, a.dir, a.addr))
}

// TestRestoreAtFormerAddresses: three managers are lost, and their replacements get the same addresses.
func TestRestoreAtFormerAddresses(t *testing.T) {
	t.Parallel()
	lost := three(t)
	lost[0].mustCreate(t, "kept")
	var backup bytes.Buffer
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(leaderOf(lost).mgr.Store().Snapshot()(&backup))
	for _, n := range lost {
		n.stop()
	}
	dir := t.TempDir()
	state, err := recovery.FromSnapshot(dir, nil, logger(), &backup)
	check(err)
	req, err := identity.NewRequest()
	check(err)
	cert, gossip, err := state.Certify(req.CSRPEM, time.Now())
	check(err)
	id, err := identity.Install(dir, req, cert, gossip)
	check(err)
	_, err = state.Take(recovery.Self{NodeID: id.NodeID(), Hostname: "m1", RPCAddr: lost[0].addr, UnderlayAddr: "127.0.0.1"}, time.Now())
	check(err)
	ns := []*node{start(t, dir, lost[0].addr)}
	for _, n := range lost[1:] {
		dir := t.TempDir()
		_, err = identity.Join(within(t, patience), ns[0].addr, leaderOf(ns).cluster(t).JoinTokens.Manager, identity.JoinOptions{StateDir: dir, Hostname: "new", RPCAddr: n.addr})
		check(err)
		ns = append(ns, start(t, dir, n.addr, ns[0].addr))
		eventually(t, patience, "one more manager", func() bool { return len(leaderOf(ns).mgr.Managers()) == len(ns) })
	}
	ns[2].mustCreate(t, "new")
	if got := ns[1].services(t); !slices.Equal(got, []string{"kept", "new"}) {
		t.Errorf("services: %v", got)
	}

	survivesRestarts(t, ns...)
}

// TestCopyServesOnlyItsFollowers: a node of the living cluster meets the copy, in which it was removed. It must not hear that: it would leave.
func TestCopyServesOnlyItsFollowers(t *testing.T) {
	t.Parallel()
	a := first(t)
	w, err := identity.Join(within(t, patience), a.addr, a.cluster(t).JoinTokens.Worker, identity.JoinOptions{StateDir: t.TempDir(), Hostname: "w", RPCAddr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	a.stop()
	a = a.recovered(t)
	_, err = a.mgr.Control().RemoveNode(within(t, patience), &api.RemoveRequest{Ref: w.NodeID(), Force: true})
	if err != nil {
		t.Fatal(err)
	}
	_, err = greeting(t, w, a.addr, recoverypb.Consent{}.Headers()...)
	if !errdefs.IsUnavailable(api.FromGRPC(err)) {
		t.Errorf("a node that does not follow: %v", err)
	}
	_, err = greeting(t, w, a.addr, recoverypb.Consent{UpTo: a.mgr.Generation()}.Headers()...)
	if !errdefs.IsPermissionDenied(api.FromGRPC(err)) {
		t.Errorf("a node that follows: %v", err)
	}

	survivesRestarts(t, a)
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
