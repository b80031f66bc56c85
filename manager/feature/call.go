package feature

import (
	"context"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Nodes reaches one service of the nodes that know it, which are those from api.LevelGates on.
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
	switch {
	case n == nil:
		return errkind.Unavailable("node %s was removed", nodeID)
	case n.Status.GetState() == "down":
		return errkind.Unavailable("node %s is down", n.Hostname)
	case n.FeatureLevel < api.LevelGates:
		return errkind.NotBuilt("node %s is of an older version: upgrade it", n.Hostname)
	}
	client, done, err := s.Connect(n)
	if err == nil {
		defer done()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		err = f(ctx, client)
	}
	if err = api.FromGRPC(err); err != nil {
		return errkind.Reword(err, "node %s: %v", n.Hostname, err)
	}
	return nil
}

// IsReady reports whether a node, which may be nil, is up.
func IsReady(n *store.Node) bool { return n.GetStatus().GetState() == "ready" }
