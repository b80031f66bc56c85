package diagnose

import (
	"cmp"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/slots"
	"skein/runtime/reason"
)

// This file shows the API's tasks and nodes to package slots.

var taskStates = map[swarm.TaskState]api.TaskState{
	"pending": api.TaskPending, "assigned": api.TaskAssigned, "accepted": api.TaskAccepted, "preparing": api.TaskPreparing,
	"ready": api.TaskReady, "starting": api.TaskStarting, "running": api.TaskRunning, "complete": api.TaskComplete,
	"shutdown": api.TaskShutdown, "failed": api.TaskFailed, "rejected": api.TaskRejected, "remove": api.TaskRemove, "orphaned": api.TaskOrphaned,
}

func stateOf(t api.Task) api.TaskState { return taskStates[t.Status.State] }

func desireOf(t api.Task) api.TaskState {
	if t.DesiredState == swarm.TaskStateComplete { // That is how the API shows a job's task that is to run.
		return api.TaskRunning
	}
	return taskStates[t.DesiredState]
}

func runs(t api.Task) bool   { return slots.Runs(stateOf(t), desireOf(t)) }
func failed(t api.Task) bool { return slots.HasFailed(stateOf(t)) }
func ended(t api.Task) bool  { return stateOf(t).Terminal() }

// nodeOf returns what is wrong with the node of a task. Only the leader's conditions tell a held node from one that is not heard yet.
func (c *cluster) nodeOf(t api.Task) slots.Node {
	state := c.byID[t.NodeID].Status.State
	if state == swarm.NodeStateUnknown {
		return slots.Node{Silent: !c.heldUntil(t.NodeID).IsZero(), TooOld: c.awaitsUpgrade(t.NodeID)}
	}
	return slots.Node{Down: state == swarm.NodeStateDown}
}

func (c *cluster) readSlot(tasks []api.Task) slots.Slot[api.Task] {
	return slots.Read(tasks, func(t api.Task) slots.Task {
		view := slots.Task{State: stateOf(t), Desired: desireOf(t), Node: c.nodeOf(t)}
		if t.Status.Err != "" {
			view.Error = cmp.Or(t.Reason.Code, reason.Other)
		}
		return view
	})
}
