package api

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/reason"
	"skein/runtime/reason/older"
)

// Task is a task as the API shows it: Docker's fields, and the reason for its status.
type Task struct {
	swarm.Task
	Reason reason.Reason `json:",omitzero"`
}

// Why returns the reason for the task's status, also if an older leader has listed it.
func (t Task) Why() reason.Reason {
	if t.Reason.Code != "" {
		return t.Reason
	}
	placed := t.Status.State != swarm.TaskStateNew && t.Status.State != swarm.TaskStatePending
	return older.FromTaskText(placed, t.Status.Message, t.Status.Err)
}

// Why returns the reason of a report, also if an older node has sent it. The report may be nil.
func (r *TaskReport) Why() reason.Reason {
	if r.GetReason() != "" {
		return reason.Decode(r.Reason)
	}
	return older.FromTaskText(TaskState(r.GetState()) >= TaskAssigned, r.GetMessage(), r.GetErr())
}

// Cause returns who ended the task, or "" if it has not ended.
func (t Task) Cause() reason.Cause {
	return endCause(t.Status.State, t.Reason, t.Status.Err)
}

// Cause returns who ended the report's task, or "" if it has not ended. The report may be nil.
func (r *TaskReport) Cause() reason.Cause {
	state := TaskState(r.GetState())
	if !state.Terminal() {
		return ""
	}
	return endCause(swarm.TaskState(state.String()), reason.Decode(r.Reason), r.Err)
}

func endCause(state swarm.TaskState, why reason.Reason, errText string) reason.Cause {
	switch state {
	case swarm.TaskStateComplete, swarm.TaskStateFailed, swarm.TaskStateRejected:
		if why.Cause == reason.ByNode || why.Cause == reason.ByOperator {
			return why.Cause
		}
		return older.CauseFromTaskText(errText)
	case swarm.TaskStateShutdown, swarm.TaskStateRemove:
		return reason.ByOperator
	case swarm.TaskStateOrphaned:
		return reason.ByNode
	}
	return ""
}

// Why returns the reason of a status, also if an older leader has written it. The status may be nil.
func (s *UpdateStatus) Why() reason.Reason {
	if s.GetReason() != "" || s.GetMessage() == "" {
		return reason.Decode(s.GetReason())
	}
	return older.FromUpdateText(s.State == string(swarm.UpdateStateUpdating), s.Message)
}
