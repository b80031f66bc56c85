package requests

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/requestspb"
	"skein/manager/api/route"
	"skein/manager/store"
)

func TestStreamsOfAllNodes(t *testing.T) {
	counts := func(context.Context) (*requestspb.Reply, error) {
		return &requestspb.Reply{OpenStreams: &requestspb.OpenStreams{ByTask: map[string]uint32{"full": 20, "draining": 5}}}, nil
	}
	idle := func(context.Context) (*requestspb.Reply, error) {
		return &requestspb.Reply{OpenStreams: &requestspb.OpenStreams{}}, nil
	}
	dead := func(ctx context.Context) (*requestspb.Reply, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	// The first node has counts. Each row describes the second.
	for _, tc := range []struct {
		name               string
		respond            func(context.Context) (*requestspb.Reply, error)
		state              string
		labels             map[string]string
		byTask, notCounted string
		waits              time.Duration
	}{
		{name: "it has streams too", respond: counts, byTask: "map[empty:0 full:40]", notCounted: "[]"},
		{name: "it has none", respond: idle, byTask: "map[empty:0 full:20]", notCounted: "[]"},
		{name: "it has just died", respond: dead, byTask: "map[empty:0 full:20]", notCounted: "[n1]", waits: streamsTimeout},
		{name: "it is marked down", respond: dead, state: "down", byTask: "map[empty:0 full:20]", notCounted: "[]"},
		{name: "it serves no routes", respond: dead, labels: map[string]string{route.LabelNodes: "off"}, byTask: "map[empty:0 full:20]", notCounted: "[]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				census := streamCensus{nodes: nodes(2), readyTasks: []*store.Task{{ID: "full"}, {ID: "empty"}}}
				census.nodes[1].Status = &api.NodeStatus{State: tc.state}
				census.nodes[1].Labels = tc.labels

				began := time.Now()
				streams := census.take(t.Context(), func(ctx context.Context, n *store.Node, _ *requestspb.Query) (*requestspb.Reply, error) {
					if n.Index == 0 {
						return counts(ctx)
					}
					return tc.respond(ctx)
				})

				expect(t, "streams", streams.ByTask, tc.byTask)
				expect(t, "uncounted", streams.Uncounted, tc.notCounted)
				expect(t, "wait", time.Since(began), tc.waits.String())
			})
		})
	}
}
