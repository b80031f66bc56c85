// Package requests lists the recent HTTP requests of all nodes. Each node filters and sums up its own (agent/proxy/recent).
//
// The leader keeps nothing between two calls: a client that follows brings its position on each node along.
package requests

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/requestspb"
	"skein/manager/auth/authz"
	"skein/manager/feature"
	"skein/manager/store"
)

const (
	nodesAtOnce   = 64
	nodeTimeout   = 5 * time.Second
	totalTimeout  = 20 * time.Second
	maxReplyBytes = 1 << 20
)

var (
	errDown  = errors.New("it is down")
	errSlow  = errors.New("it did not respond in time")
	errOlder = errors.New("it runs an older version of skein: upgrade it")
	errFull  = errors.New("it has no room for the requests of so many services")
)

// New returns the feature.
func New(env feature.Env) feature.Feature {
	return feature.Feature{Name: "requests", Routes: feature.Routes(endpoint.Bind(endpoint.ListRequests, server{env}.list))}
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

	result := gather(ctx, q, nodes, s.askNode)
	s.Store.View(func(tx store.ReadTx) { nameTasks(tx, q, result.Requests) })
	return result, nil
}

type askFunc func(context.Context, *store.Node, *requestspb.Query) (*requestspb.Reply, error)

// gather asks all nodes. Those that fail are named in the result.
func gather(ctx context.Context, q *query, nodes []*store.Node, ask askFunc) requestspb.Result {
	ctx, cancel := context.WithTimeout(ctx, totalTimeout)
	defer cancel()

	m := newMerger(q, len(nodes))
	var calls errgroup.Group
	calls.SetLimit(nodesAtOnce)
	for _, n := range nodes {
		calls.Go(func() error {
			reply, err := ask(ctx, n, q.forNode(n, m.rowsOfANode))
			m.add(n, reply, err)
			return nil
		})
	}

	_ = calls.Wait() // errors are in the result
	return m.finish()
}

func (s server) askNode(ctx context.Context, n *store.Node, q *requestspb.Query) (*requestspb.Reply, error) {
	if n.Status.GetState() == "down" {
		return nil, errDown
	}
	if n.FeatureLevel < api.LevelQueues {
		return nil, errOlder
	}

	conn, err := s.DialNode(n.Id, n.RpcAddr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	var from peer.Peer
	reply, err := requestspb.NewRequestsClient(conn).Recent(ctx, q, grpc.Peer(&from), grpc.MaxCallRecvMsgSize(maxReplyBytes))
	err = api.FromGRPC(err)
	switch {
	case errdefs.IsNotImplemented(err):
		return nil, errOlder
	case err != nil && ctx.Err() != nil:
		return nil, errSlow
	case err == nil && !authz.IsNode(from, n.Id):
		return nil, fmt.Errorf("another node answers at %s", n.RpcAddr)
	}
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
