package tasks

import (
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/runtime/reason"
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
		return task.Notice{Code: reason.Paused, Text: "its container is paused"}
	case t.rotator != nil:
		return task.Notice{Code: reason.OldSecrets, Text: t.rotator.problem}
	}
	return task.Notice{}
}
