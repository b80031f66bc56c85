// Package requests lists the recent HTTP requests of all nodes. Each node filters and sums up its own (agent/proxy/recent).
// For "skein why", it also counts the WebSockets and event streams that are open.
//
// The leader keeps nothing between two calls: a client that follows brings its position on each node along.
package requests

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/manager/api/endpoint"
	"skein/manager/api/requestspb"
	"skein/manager/feature"
	"skein/manager/store"
)

const (
	nodesAtOnce   = 64
	nodeTimeout   = 5 * time.Second
	totalTimeout  = 20 * time.Second
	maxReplyBytes = 1 << 20
)

var errFull = errors.New("it has no room for the requests of so many services")

// New returns the feature.
func New(env feature.Env) feature.Feature {
	s := server{env}
	routes := feature.Routes(endpoint.Bind(endpoint.ListRequests, s.list), endpoint.Bind(endpoint.CountStreams, s.countStreams))
	return feature.Feature{Name: "requests", Routes: routes}
}

type server struct{ feature.Env }

func (s server) list(ctx context.Context, r feature.Request) (requestspb.Result, error) {
	q, err := parseQuery(r.Query, time.Now())
	if err != nil {
		return requestspb.Result{}, err
	}

	var nodes []*store.Node
	var services []*store.Service
	s.Store.View(func(tx store.ReadTx) {
		nodes = tx.Nodes()
		services = tx.Services()
	})
	if err := q.chooseServices(services); err != nil {
		return requestspb.Result{}, err
	}

	result := gather(ctx, q, nodes, s.askNode, specsInHistory(s.Store))
	s.Store.View(func(tx store.ReadTx) { nameTasks(tx, q, result.Requests) })
	return result, nil
}

type askFunc func(context.Context, *store.Node, *requestspb.Query) (*requestspb.Reply, error)

// gather asks all nodes. Those that fail are named in the result.
func gather(ctx context.Context, q *query, nodes []*store.Node, ask askFunc, specsOf specsFunc) requestspb.Result {
	ctx, cancel := context.WithTimeout(ctx, totalTimeout)
	defer cancel()

	m := newMerger(q, len(nodes))
	eachNode(nodes, func(n *store.Node) {
		reply, err := ask(ctx, n, q.forNode(n, m.rowsOfANode))
		m.add(n, reply, err)
	})

	m.groups = byVersion(m.groups, specsOf)
	return m.finish()
}

// eachNode visits nodes side by side, and returns when all visits have ended.
func eachNode(nodes []*store.Node, visit func(*store.Node)) {
	var calls errgroup.Group
	calls.SetLimit(nodesAtOnce)
	for _, n := range nodes {
		calls.Go(func() error {
			visit(n)
			return nil
		})
	}
	_ = calls.Wait() // none fails
}

func (s server) askNode(ctx context.Context, n *store.Node, q *requestspb.Query) (reply *requestspb.Reply, err error) {
	nodes := feature.NodesOf(s.Env, requestspb.NewRequestsClient)
	err = nodes.Ask(ctx, n, nodeTimeout, func(ctx context.Context, c requestspb.RequestsClient) (err error) {
		reply, err = c.Recent(ctx, q, grpc.MaxCallRecvMsgSize(maxReplyBytes))
		return err
	})
	return reply, err
}

// nameTasks replaces the ids of the tasks that still exist.
func nameTasks(tx store.ReadTx, q *query, requests []requestspb.Request) {
	for i, r := range requests {
		task := tx.Task(r.Task)
		if task == nil || q.serviceNames[task.ServiceID] != r.Service {
			continue
		}

		if task.Slot == 0 {
			requests[i].Task = r.Service + "." + task.NodeID
		} else {
			requests[i].Task = fmt.Sprintf("%s.%d", r.Service, task.Slot)
		}
	}
}
