package feature

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

var (
	errNodeDown = errors.New("it is down")
	errSlowNode = errors.New("it did not respond in time")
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

// Call has a node do something. Streams that f leaves open end with it. An error names the node.
func (s Nodes[C]) Call(ctx context.Context, nodeID string, f func(context.Context, C) error) error {
	var n *store.Node
	s.Store.View(func(tx store.ReadTx) { n = tx.Node(nodeID) })
	if n == nil {
		return errkind.Unavailable("node %s was removed", nodeID)
	}

	switch err := s.reach(ctx, n, f); {
	case err == nil:
		return nil
	case errors.Is(err, errNodeDown):
		return errkind.Unavailable("node %s is down", n.Hostname)
	default:
		return errkind.Reword(err, "node %s: %v", n.Hostname, err)
	}
}

// Ask is Call for a question to many nodes. Its error is for a list of nodes, and so does not begin with the node's name.
func (s Nodes[C]) Ask(ctx context.Context, n *store.Node, timeout time.Duration, f func(context.Context, C) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	err := s.reach(ctx, n, f)
	if err == nil || errors.Is(err, errNodeDown) || ctx.Err() == nil {
		return err
	}
	return errSlowNode
}

// reach need not check who responds: the TLS handshake of Env.DialNode refuses any other node.
func (s Nodes[C]) reach(ctx context.Context, n *store.Node, f func(context.Context, C) error) error {
	if n.Status.GetState() == "down" {
		return errNodeDown
	}
	if n.IsTooOld() { // It would ignore the parts of a request that it does not know.
		return errkind.Unavailable("it runs a version before %s: upgrade it with: skein upgrade --node %s", api.PreviousRelease, shellquote.Word(n.Hostname))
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
