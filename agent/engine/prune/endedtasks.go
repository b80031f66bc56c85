package prune

import (
	"slices"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

// EndedTasks returns the containers whose writable layers may be freed, the oldest first. The newest ended task of each slot is not among
// them: its files may show why it has crashed.
func EndedTasks(all []record.Container) (older []record.Container) {
	ended := slices.DeleteFunc(slices.Clone(all), func(r record.Container) bool {
		return r.Task == "" || r.State.Status != container.StateExited
	})
	slices.SortFunc(ended, func(a, b record.Container) int { return b.State.FinishedAt.Compare(a.State.FinishedAt) })

	hasNewer := map[string]bool{}
	for _, r := range ended {
		slot := r.Slot()
		if hasNewer[slot] {
			older = append(older, r)
		}
		hasNewer[slot] = true
	}

	slices.Reverse(older)
	return older
}
