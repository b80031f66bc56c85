package leases

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

var oneMinute = Terms{Duration: time.Minute, Witness: "b"}

// cluster has a leader that was just elected, the writer a, and the witness b.
type cluster struct {
	*testing.T
	store   *store.Store
	leader  *Server
	witness *witness
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, store: storetest.NewCluster(t, nil), witness: &witness{}}
	for _, id := range []string{"a", "b"} {
		node := &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"}}
		c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
	}
	c.leader = New(feature.Env{Store: c.store, Linearize: func(context.Context) error { return nil }})
	c.leader.Nodes.Connect = func(*store.Node) (volumepb.NodeLeasesClient, func(), error) { return c.witness, func() {}, nil }
	c.leader.elected = time.Now()
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) commit(changes ...*api.Change) {
	c.Helper()
	if len(changes) > 0 {
		storetest.Commit(c, c.store, changes...)
	}
}

// give sets the terms of a volume on a.
func (c *cluster) give(volume string, terms Terms) {
	var changes []*api.Change
	c.must(c.store.View(func(tx store.ReadTx) { changes = Set(tx, "a", volume, terms) }))
	c.commit(changes...)
}

// renew has a ask for its leases, and say which ones it keeps.
func (c *cluster) renew(kept ...*volumepb.Lease) []*volumepb.Lease {
	answer, err := c.leader.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a", Leases: kept})
	c.must(err)
	return answer.Leases
}

// confirm has a fetch its leases and confirm them.
func (c *cluster) confirm() { c.renew(c.renew()...) }

// damage replaces the lease of a volume on a by a document that does not decode.
func (c *cluster) damage(volume string) {
	c.commit(store.Collection[string](leases).Put(key("a", volume), "no lease"))
}

// witness answers the leader's calls to any node.
type witness struct {
	volumepb.NodeLeasesClient
	silence time.Duration
	running time.Duration
	err     error
	// onFence, if it is set, is what happens in the cluster while the leader waits for a fence.
	onFence func()
}

func (w *witness) Notify(context.Context, *volumepb.Done, ...grpc.CallOption) (*volumepb.Done, error) {
	return &volumepb.Done{}, w.err
}

func (w *witness) Silence(context.Context, *volumepb.LeaseList, ...grpc.CallOption) (*volumepb.Fenced, error) {
	return &volumepb.Fenced{Silence: int64(w.silence), Running: int64(w.running)}, w.err
}

func (w *witness) Fence(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.Fenced, error) {
	if w.onFence != nil {
		w.onFence()
	}
	return w.Silence(ctx, r)
}
