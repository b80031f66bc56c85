package feature

import (
	"context"
	"errors"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

var (
	errNodeDown  = errors.New("it is down")
	errSlowNode  = errors.New("it did not respond in time")
	errOlderNode = errors.New("it runs an older version of skein: upgrade it")
)

// Nodes reaches one gRPC service of the nodes.
type Nodes[C any] struct {
	Store   *store.Store
	Connect func(*store.Node) (_ C, done func(), _ error)
}

// NodesOf returns the Nodes of a generated client.
func NodesOf[C any](env Env, client func(grpc.ClientConnInterface) C) Nodes[C] {
	return Nodes[C]{env.Store, func(n *store.Node) (none C, _ func(), _ error) {
		conn, err := env.DialNode(n.Id, n.RpcAddr)
		if err != nil {
			return none, nil, err
		}
		return client(conn), func() { _ = conn.Close() }, nil
	}}
}

// Call has a node of at least api.LevelGates do something. Streams that f leaves open end with it. An error names the node.
func (s Nodes[C]) Call(ctx context.Context, nodeID string, f func(context.Context, C) error) error {
	var n *store.Node
	s.Store.View(func(tx store.ReadTx) { n = tx.Node(nodeID) })
	if n == nil {
		return errkind.Unavailable("node %s was removed", nodeID)
	}

	switch err := s.reach(ctx, n, api.LevelGates, f); {
	case err == nil:
		return nil
	case errors.Is(err, errNodeDown):
		return errkind.Unavailable("node %s is down", n.Hostname)
	case errors.Is(err, errOlderNode):
		return errkind.NotBuilt("node %s is of an older version: upgrade it", n.Hostname)
	default:
		return errkind.Reword(err, "node %s: %v", n.Hostname, err)
	}
}

// Ask is Call for a question that nodes know from a feature level on. Its error is for a list of nodes, and so names none.
func (s Nodes[C]) Ask(ctx context.Context, n *store.Node, level uint32, timeout time.Duration, f func(context.Context, C) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	switch err := s.reach(ctx, n, level, f); {
	case errdefs.IsNotImplemented(err):
		return errOlderNode
	case err == nil, errors.Is(err, errNodeDown), errors.Is(err, errOlderNode), ctx.Err() == nil:
		return err
	}
	return errSlowNode
}

// reach need not check who responds: the TLS handshake of Env.DialNode refuses any other node.
func (s Nodes[C]) reach(ctx context.Context, n *store.Node, level uint32, f func(context.Context, C) error) error {
	if n.Status.GetState() == "down" {
		return errNodeDown
	}
	if n.FeatureLevel < level {
		return errOlderNode
	}

	client, done, err := s.Connect(n)
	if err != nil {
		return api.FromGRPC(err)
	}
	defer done()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return api.FromGRPC(f(ctx, client))
}

// IsReady reports whether a node, which may be nil, is up.
func IsReady(n *store.Node) bool { return n.GetStatus().GetState() == "ready" }
