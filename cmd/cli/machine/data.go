package machine

import (
	"context"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

// holdsData reports whether a node has a copy of the volume that would be missed.
func holdsData(v volume.Volume, nodeID string) bool {
	if v.Kind == volume.Cluster {
		return false
	}
	return slices.ContainsFunc(v.Copies, func(c volume.Copy) bool {
		used := !c.Empty || len(c.Users) > 0
		dispensable := c.State == volume.New || c.State == volume.Spare || c.State == volume.StandingBy
		return c.NodeID == nodeID && used && !dispensable
	})
}

// dataOn returns the volumes and binds whose current data is on a node.
func (p *planner) dataOn(ctx context.Context, n swarm.Node) ([]volume.Volume, error) {
	var all []volume.Volume
	err := await(ctx, electionLimit, func(ctx context.Context) (err error) {
		// Another cluster would answer that the node has no data.
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		all, err = p.cluster().volumes(ctx, n.ID)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the volumes of node %s: %w", nameOf(n), err)
	}
	return slices.DeleteFunc(all, func(v volume.Volume) bool { return !holdsData(v, n.ID) }), nil
}

// describeLoss names data of a dead machine, and the way to get it back.
func describeLoss(v volume.Volume, machine string) string {
	switch {
	case v.Kind != volume.Named:
		return fmt.Sprintf("the data in %s was only on %s", v.Name, machine)
	case v.Standby != nil && v.Standby.Node != "":
		return fmt.Sprintf(`the latest writes to volume %s were only on %s. To go on with its standby copy, run "skein volume failover %[1]s"`, v.Name, machine)
	}
	return fmt.Sprintf(`volume %s was only on %s. Tasks that need it wait for "skein backup restore %[1]s"`, v.Name, machine)
}
