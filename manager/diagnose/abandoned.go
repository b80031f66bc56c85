package diagnose

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

// withoutAbandonedTasks returns the slots without the tasks of an update that was undone. After a start-first rollback, those are newer
// than the task that runs, but say nothing about the service as it is now.
func (s *service) withoutAbandonedTasks() [][]api.Task {
	switch orZero(s.UpdateStatus).State {
	case swarm.UpdateStateUpdating, swarm.UpdateStatePaused, swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackPaused:
		return s.slots // A failed task beside a running one may be why the update does not end.
	}

	slots := slices.Clone(s.slots)
	for i, slot := range slots {
		for len(slot) > 1 && ended(slot[len(slot)-1]) {
			slot = slot[:len(slot)-1]
		}
		if runs(slot[len(slot)-1]) {
			slots[i] = slot
		}
	}
	return slots
}
