package tasks

import (
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api/checkup"
)

// pauseNotice returns a task.Notice when the container was paused or unpaused since the last call.
func (t *controller) pauseNotice(r record.Container) error {
	paused := r.State.Status == container.StatePaused
	if paused == t.paused {
		return nil
	}
	t.paused = paused
	switch {
	case paused:
		return task.Notice(checkup.TaskPaused)
	case t.rotator != nil:
		return task.Notice(t.rotator.problem)
	}
	return task.Notice("")
}
