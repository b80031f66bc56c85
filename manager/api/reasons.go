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

// Why returns the reason of a status, also if an older leader has written it. The status may be nil.
func (s *UpdateStatus) Why() reason.Reason {
	if s.GetReason() != "" || s.GetMessage() == "" {
		return reason.Decode(s.GetReason())
	}
	return older.FromUpdateText(s.State == string(swarm.UpdateStateUpdating), s.Message)
}
