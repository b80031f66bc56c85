package manager

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func put(t *testing.T, st *store.Store, changes ...*api.Change) {
	t.Helper()
	_, err := st.Update(t.Context(), func(tx store.WriteTx) error {
		for _, c := range changes {
			tx.Add(c)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func cluster(removed ...string) *api.Change {
	c := &api.ClusterRecord{Id: "cluster", SpecJson: []byte("{}"), OverlayPool: DefaultOverlayPool, MeshPool: DefaultMeshPool, OverlayBits: DefaultOverlayBits, DataPort: DefaultDataPort}
	for _, id := range removed {
		c.Removed = append(c.Removed, &api.RemovedNode{NodeId: id, Until: time.Now().Add(time.Hour).UnixNano()})
	}
	return &api.Change{Kind: &api.Change_PutCluster{PutCluster: c}}
}

func node(id, role string) *api.Change {
	return &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Role: role, Hostname: id}}}
}

func TestRaftStreamsFollowTheStore(t *testing.T) {
	st, _ := storetest.New()
	m := &Manager{cfg: Config{ClusterID: "cluster"}, store: st, changed: make(chan struct{})}
	id := func(node, role, cluster string) api.NodeIdentity {
		return api.NodeIdentity{NodeID: node, Role: role, ClusterID: cluster}
	}
	outsider := true
	check := func(when string, who api.NodeIdentity, want bool) {
		t.Helper()
		if err := m.mayStream(who, outsider); (err == nil) != want || (err != nil && !errdefs.IsPermissionDenied(err)) {
			t.Errorf("%s: %+v: %v, want admitted %v", when, who, err, want)
		}
	}
	check("empty store", id("m1", api.RoleManager, "cluster"), true)
	check("empty store", id("w1", api.RoleWorker, "cluster"), false)
	check("empty store", id("m1", api.RoleManager, "another"), false)
	check("empty store", api.NodeIdentity{}, false)
	put(t, st, cluster("gone"), node("m1", api.RoleManager), node("demoted", api.RoleWorker))
	check("full store", id("m1", api.RoleManager, "cluster"), true)
	check("full store", id("m1", api.RoleWorker, "cluster"), false)
	check("full store", id("demoted", api.RoleManager, "cluster"), false)
	check("full store", id("gone", api.RoleManager, "cluster"), false)
	check("full store", id("newer", api.RoleManager, "cluster"), true) // we may lag behind
	outsider = false                                                   // still in the group, or no leader tells us that it is not
	check("in the group", id("demoted", api.RoleManager, "cluster"), true)
	check("in the group", id("demoted", api.RoleWorker, "cluster"), false)
	check("in the group", id("gone", api.RoleManager, "cluster"), false)
}

func TestEmptyStoreAdmitsNoFormerManager(t *testing.T) {
	tests := []struct {
		name       string
		generation uint64
		listed     []*api.ManagerPeer
		hasState   bool
		want       bool
	}{
		{name: "never recovered, and the agent knows nobody yet", want: true},
		{name: "never recovered, and the agent knows another manager", listed: []*api.ManagerPeer{{NodeId: "other"}}, want: true},
		{name: "a manager of the recovered cluster", generation: 7, listed: []*api.ManagerPeer{{NodeId: "other"}, {NodeId: "caller"}}, want: true},
		{name: "the former leader", generation: 7, listed: []*api.ManagerPeer{{NodeId: "other"}}, want: false},
		{name: "recovered, and the agent knows nobody yet", generation: 7, want: false},
		{name: "a store with state outranks the agent", generation: 7, listed: []*api.ManagerPeer{{NodeId: "other"}}, hasState: true, want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			st, _ := storetest.New()
			if test.hasState {
				put(t, st, cluster(), node("caller", api.RoleManager))
			}
			followed := func() (uint64, []*api.ManagerPeer) { return test.generation, test.listed }
			m := &Manager{cfg: Config{ClusterID: "cluster", Followed: followed}, store: st}

			err := m.admitRaft(as("caller", api.RoleManager), true)
			if admitted := err == nil; admitted != test.want {
				t.Errorf("admitted: %v, want %v (%v)", admitted, test.want, err)
			}
		})
	}
}

// A manager that has just started has the recovery's snapshot, in which the managers that returned later are still former ones.
// Members of the Raft group are in TestReturnedManagersSurviveRestarts, which has a real log.
func TestOldSnapshotAdmitsTheManagersThatTheAgentLists(t *testing.T) {
	const recovered = 7
	caller := []*api.ManagerPeer{{NodeId: "caller"}}

	tests := []struct {
		name       string
		generation uint64
		listed     []*api.ManagerPeer
		removed    []string
		want       bool
	}{
		{name: "listed for the store's generation", generation: recovered, listed: caller, want: true},
		{name: "not listed", generation: recovered, listed: []*api.ManagerPeer{{NodeId: "other"}}},
		{name: "listed before the recovery", generation: 0, listed: caller},
		{name: "listed after a later recovery", generation: recovered + 1, listed: caller},
		{name: "listed, but removed", generation: recovered, listed: caller, removed: []string{"caller"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			st, _ := storetest.New()
			state := cluster(test.removed...)
			state.GetPutCluster().Generation = recovered
			put(t, st, state)
			if test.removed == nil {
				former := node("caller", api.RoleWorker)
				former.GetPutNode().WasManager = true
				put(t, st, former)
			}

			followed := func() (uint64, []*api.ManagerPeer) { return test.generation, test.listed }
			m := &Manager{cfg: Config{ClusterID: "cluster", Followed: followed}, store: st}

			err := m.admitRaft(as("caller", api.RoleManager), true)
			if admitted := err == nil; admitted != test.want {
				t.Errorf("admitted: %v, want %v (%v)", admitted, test.want, err)
			}
		})
	}
}

func as(id, role string) api.NodeIdentity {
	return api.NodeIdentity{NodeID: id, Role: role, ClusterID: "cluster"}
}

// A manager that was promoted a moment ago has its certificate before every store knows.
func TestRaftStopsCallingTheDead(t *testing.T) {
	calling := make(chan struct{})
	s := newStreams(&Manager{cfg: Config{DialRaft: func(ctx context.Context, _ string) (net.Conn, error) {
		close(calling)
		<-ctx.Done() // nobody answers
		return nil, ctx.Err()
	}}})
	ended := make(chan error)
	go func() {
		_, err := s.Dial("192.0.2.1:2377", 24*time.Hour)
		ended <- err
	}()
	<-calling
	s.end()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("a call to a dead manager when this one stops: %v", err)
	}
}

func TestRoleWaitsForAPromotion(t *testing.T) {
	st, _ := storetest.New()
	m := &Manager{cfg: Config{ClusterID: "cluster"}, store: st, changed: make(chan struct{})}
	put(t, st, cluster(), node("n1", api.RoleWorker))
	if role, err := m.role(t.Context(), as("n1", api.RoleWorker)); err != nil || role != api.RoleWorker {
		t.Errorf("as a worker: %q, %v, want worker at once", role, err)
	}
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if role, err := m.role(short, as("n1", api.RoleManager)); err != nil || role != api.RoleWorker {
		t.Errorf("demoted: %q, %v, want worker in the end", role, err)
	}
	got := make(chan string, 1)
	go func() {
		role, err := m.role(t.Context(), as("n1", api.RoleManager))
		if err != nil {
			t.Error(err)
		}
		got <- role
	}()
	put(t, st, node("n1", api.RoleManager))
	if role := <-got; role != api.RoleManager {
		t.Errorf("promoted: %q, want manager", role)
	}
}

func TestRoleWaitsForTheStore(t *testing.T) {
	st, _ := storetest.New()
	m := &Manager{cfg: Config{ClusterID: "cluster"}, store: st, changed: make(chan struct{})}
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := m.role(short, as("n1", api.RoleWorker)); !errdefs.IsUnavailable(err) || !strings.Contains(err.Error(), "no leader elected") {
		t.Errorf("nothing known: %v, want unavailable", err)
	}
	type answer struct {
		role string
		err  error
	}
	got := make(chan answer, 1)
	go func() {
		r, err := m.role(t.Context(), as("n1", api.RoleWorker))
		got <- answer{r, err}
	}()
	put(t, st, cluster("gone"))
	put(t, st, node("n1", api.RoleWorker))
	if a := <-got; a.err != nil || a.role != api.RoleWorker {
		t.Errorf("known after a moment: %+v, want worker", a)
	}
	if _, err := m.role(t.Context(), as("gone", api.RoleManager)); !errdefs.IsPermissionDenied(err) {
		t.Errorf("removed: %v, want denied at once", err)
	}
}
