package api

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/reason"
)

// Task is a task as the API shows it: Docker's fields, and the reason for its status.
type Task struct {
	swarm.Task
	Reason reason.Reason `json:",omitzero"`
}

// Why returns the reason of a report. The report may be nil.
func (r *TaskReport) Why() reason.Reason { return reason.Decode(r.GetReason()) }

// Cause returns who ended the task, or "" if it has not ended.
func (t Task) Cause() reason.Cause {
	return endCause(t.Status.State, t.Reason)
}

// Cause returns who ended the report's task, or "" if it has not ended. The report may be nil.
func (r *TaskReport) Cause() reason.Cause {
	state := TaskState(r.GetState())
	if !state.Terminal() {
		return ""
	}
	return endCause(swarm.TaskState(state.String()), r.Why())
}

func endCause(state swarm.TaskState, why reason.Reason) reason.Cause {
	switch state {
	case swarm.TaskStateComplete, swarm.TaskStateFailed, swarm.TaskStateRejected:
		if why.Cause == reason.ByNode || why.Cause == reason.ByOperator {
			return why.Cause
		}
		return reason.ByApp
	case swarm.TaskStateShutdown, swarm.TaskStateRemove:
		return reason.ByOperator
	case swarm.TaskStateOrphaned:
		return reason.ByNode
	}
	return ""
}

// Why returns the reason of a status. The status may be nil.
func (s *UpdateStatus) Why() reason.Reason { return reason.Decode(s.GetReason()) }
