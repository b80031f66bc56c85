package volumesync

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// seedsTimeout is short, because a task waits to start, and can do so without the answer.
const seedsTimeout = 5 * time.Second

// ResolveSeeds tells the leader of the files that are in the way of a task's project files, and returns the targets of those to replace.
func (s *Syncer) ResolveSeeds(ctx context.Context, task string, files []*volumepb.SeedConflict) (replace []string, _ error) {
	cluster := s.currentCluster()
	if cluster == nil {
		return nil, api.ErrNoCluster
	}
	leader, done, err := cluster.Leader()
	if err != nil {
		return nil, err
	}
	defer done()

	ctx, cancel := context.WithTimeout(ctx, seedsTimeout)
	defer cancel()
	answer, err := leader.ResolveSeeds(ctx, &volumepb.SeedConflicts{NodeId: cluster.NodeID, TaskId: task, Files: files})
	return answer.GetReplace(), api.FromGRPC(err)
}
