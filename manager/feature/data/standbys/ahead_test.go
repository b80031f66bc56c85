package standbys

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
)

func TestNewerSpares(t *testing.T) {
	const spare = "data.standby-20300101-000000"
	remove := func(c *cluster) {
		c.takeAway("b", spare)
		c.report("b", &volumepb.Stamp{Name: spare, Id: "spare", Generation: 1})
	}
	for _, row := range []struct {
		name     string
		wasAhead bool
		then     func(*cluster)
		want     int
	}{
		{name: "a spare of a restore", then: (*cluster).tidy},
		{name: "one that was ahead", wasAhead: true, then: (*cluster).tidy, want: 1},
		{name: "its node is down", wasAhead: true, then: func(c *cluster) { c.mark("b", "down") }, want: 1},
		{name: "the service is removed", wasAhead: true, then: (*cluster).removeService, want: 1},
		{name: "the spare is removed", wasAhead: true, then: remove},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			c.put("b", spare, "spare", 1)
			c.disks["b"][0].WasAhead = row.wasAhead
			c.report("b")

			row.then(c)

			var got []NewerSpare
			c.must(c.store.View(func(tx store.ReadTx) { got = NewerSpares(tx) }))
			if len(got) != row.want {
				t.Errorf("got %v, want %d", got, row.want)
			}
		})
	}
}

// droppingNodes stands for both nodes of a drop.
type droppingNodes struct {
	volumepb.NodeStandbysClient
	countError error
	calls      []string
	dropped    *volumepb.DropRequest
}

func (n *droppingNodes) Seal(context.Context, *volumepb.Names, ...grpc.CallOption) (*volumepb.Round, error) {
	n.calls = append(n.calls, "seal")
	return nil, errors.New("not whole")
}

func (n *droppingNodes) Count(_ context.Context, r *volumepb.CountRequest, _ ...grpc.CallOption) (*volumepb.Counted, error) {
	n.calls = append(n.calls, "count")
	counted := &volumepb.Counted{}
	for _, stamp := range r.Volumes {
		counted.Counts = append(counted.Counts, &volumepb.RoundCounts{Volume: stamp})
	}
	return counted, n.countError
}

func (n *droppingNodes) Drop(_ context.Context, r *volumepb.DropRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	n.calls = append(n.calls, "drop")
	n.dropped = r
	return &volumepb.Done{}, nil
}

func TestDropBringsTheCountsOfTheSource(t *testing.T) {
	for _, row := range []struct {
		name       string
		countError error
		wantCalls  []string
		wantCounts int
	}{
		{name: "it counts", wantCalls: []string{"seal", "count", "drop"}, wantCounts: 2},
		{name: "it does not respond", countError: errors.New("away"), wantCalls: []string{"seal", "count"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, "data", "log")
			c.putNode("source", api.RoleWorker, api.FeatureLevel)
			c.runTask(1, "source", "data", "log")
			c.copyTo("b")

			nodes := &droppingNodes{countError: row.countError}
			server := New(feature.Env{Store: c.store, Linearize: func(context.Context) error { return nil }}, nil, nil)
			server.Nodes.Connect = func(*store.Node) (volumepb.NodeStandbysClient, func(), error) { return nodes, func() {}, nil }

			err := server.drop(t.Context(), "b", []string{"data", "log"})

			if (err != nil) != (row.countError != nil) {
				t.Errorf("got %v, want %v", err, row.countError)
			}
			if !slices.Equal(nodes.calls, row.wantCalls) || len(nodes.dropped.GetCounts()) != row.wantCounts {
				t.Errorf("got the calls %v and the request %v", nodes.calls, nodes.dropped)
			}
		})
	}
}
