package member

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"skein/manager/api/endpoint"
	"skein/manager/volumes/volumemove"
)

// leaderOf connects for one question. They are few, and a connection that stays is pinged.
func leaderOf[C any](n *clusterNode, client func(grpc.ClientConnInterface) C) func() (C, func(), error) {
	return func() (none C, _ func(), _ error) {
		session := n.agent.Status()
		if !session.KnowsLeader() {
			return none, nil, errors.New("this node has no session")
		}
		conn, err := n.dialManager(session.Leader)
		if err != nil {
			return none, nil, err
		}
		return client(conn), func() { _ = conn.Close() }, nil
	}
}

// Client turns Links.DialNode into what connects to one service of a node.
func Client[C any](dial func(id, addr string) (*grpc.ClientConn, error), client func(grpc.ClientConnInterface) C) func(id, addr string) (C, func(), error) {
	return func(id, addr string) (none C, _ func(), _ error) {
		conn, err := dial(id, addr)
		if err != nil {
			return none, nil, err
		}
		return client(conn), func() { _ = conn.Close() }, nil
	}
}

// MoveVolumes implements skeinapi.VolumeMover.
func (c *Cluster) MoveVolumes(ctx context.Context, r endpoint.VolumeMove) (endpoint.VolumeMove, error) {
	n, err := c.managerNode()
	if err != nil {
		return r, err
	}
	return volumemove.Manager{NodeID: n.id.NodeID(), Control: n.control, DialNode: n.dialNode}.Move(ctx, r)
}
