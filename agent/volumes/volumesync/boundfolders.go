package volumesync

import (
	"context"
	"fmt"
	"slices"

	"skein/agent/task"
	"skein/manager/api/volumepb"
	"skein/runtime/reason"
)

// foldersToClaim returns the folders of a task's o=bind volumes that count as binds, and are not among its names yet. Only the leader
// knows which do, and an older one names none. It is asked before the disk, since a path that was looked at is reported from then on.
func (s *Syncer) foldersToClaim(ctx context.Context, id string, names []string) ([]string, error) {
	mounted := s.disk.BoundFolders(id)
	if len(mounted) == 0 {
		return nil, nil
	}

	answer, err := s.ask(ctx, func(ctx context.Context, leader volumepb.VolumesClient, node string, removed []*volumepb.Stamp) (*volumepb.Answer, error) {
		return leader.Claim(ctx, &volumepb.ClaimRequest{NodeId: node, TaskId: id, Removed: removed})
	})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, task.Waiting(fmt.Sprintf("the managers have not confirmed volume %s: %v", mounted[0], err))
	case answer.Wait != "":
		return nil, task.Waiting(answer.Wait)
	}

	return slices.DeleteFunc(answer.BoundFolders, func(folder string) bool {
		return !slices.Contains(mounted, folder) || slices.Contains(names, folder)
	}), nil
}

// missingFolderError fails a task. The folder is not created, because it may be on a disk that is not mounted.
func missingFolderError(missing *volumepb.MissingFolder) error {
	err := fmt.Errorf("a volume binds the folder %s, which does not exist: create it on node %s, or mount its disk, unless its data is on another node", missing.Path, missing.CreateOn)
	if missing.Advice != "" {
		err = fmt.Errorf("a volume binds the folder %s, which this node lacks: %s", missing.Path, missing.Advice)
	}
	return reason.Reason{Code: reason.BindSource, Name: missing.Path, Node: missing.CreateOn}.Mark(err)
}
