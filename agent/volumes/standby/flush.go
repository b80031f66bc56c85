package standby

import (
	"context"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// flushLimit bounds by how much the last round delays the shutdown of a machine.
const flushLimit = 2 * time.Minute

// Cluster is what a node knows of its cluster.
type Cluster struct {
	NodeID string
	// Leader returns an error while the node has no session.
	Leader func() (_ volumepb.StandbysClient, done func(), _ error)
}

// Flush has the leader bring the standby copies of this node's volumes up to date. Call it when the tasks have stopped for a shutdown: a
// failover then loses nothing, however long the machine stays away.
func (s *Server) Flush(ctx context.Context, cluster Cluster) error {
	isTracked := func(v volumes.Volume) bool { return v.ID != "" }
	if !slices.ContainsFunc(s.Store.List(), isTracked) {
		return nil
	}
	leader, done, err := cluster.Leader()
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, flushLimit)
	defer cancel()
	_, err = leader.Flush(ctx, &volumepb.FlushRequest{NodeId: cluster.NodeID})
	err = api.FromGRPC(err)
	if errdefs.IsNotImplemented(err) { // The leader is of an older version.
		return nil
	}
	return err
}
