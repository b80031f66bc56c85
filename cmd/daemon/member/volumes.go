package member

import (
	"context"
	"errors"

	"skein/agent/volumes/volumemove"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
)

// leaderOfVolumes connects for one question. They are few, and a connection that stays is pinged.
func (n *clusterNode) leaderOfVolumes() (volumepb.VolumesClient, func(), error) {
	session := n.agent.Status()
	if !session.Connected {
		return nil, nil, errors.New("this node has no session")
	}
	conn, err := n.dialManager(session.Leader)
	if err != nil {
		return nil, nil, err
	}
	return volumepb.NewVolumesClient(conn), func() { _ = conn.Close() }, nil
}

// MoveVolumes implements skeinapi.VolumeMover.
func (c *Cluster) MoveVolumes(ctx context.Context, r endpoint.VolumeMove) (endpoint.VolumeMove, error) {
	n, err := c.managerNode()
	if err != nil {
		return r, err
	}
	return volumemove.Manager{NodeID: n.id.NodeID(), Control: n.control, DialNode: n.dialNode}.Move(ctx, r)
}
