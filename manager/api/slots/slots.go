// Package slots reads the state of a slot, which is one replica of a service, from its tasks. It decides nothing and needs no store, so
// the verdicts of deploys, "skein status" and "skein why" all share it.
package slots

import (
	"iter"

	"skein/manager/api"
	"skein/runtime/reason"
)

// Node is what can be wrong with the node of a task. Nothing is with one that a new leader has yet to hear from.
type Node struct {
	Down   bool
	Silent bool // it is held, because many nodes fell silent at once
	TooOld bool // it is held for its version: it takes no orders, but still reports on its tasks
}

// IsLost reports whether the states of the node's tasks are only the last that it has reported.
func (n Node) IsLost() bool { return n.Down || n.Silent }

// Task is what the rules need to know of a task.
type Task struct {
	State, Desired api.TaskState
	Node           Node
	Error          reason.Code // of the error in its status; "" if there is none
}

func (t Task) serves() bool {
	return Runs(t.State, t.Desired) && !t.Node.IsLost() && t.Error != reason.Paused
}

// isHeld reports whether a task has yet to end on a node that takes no orders.
func (t Task) isHeld() bool {
	return t.State >= api.TaskAssigned && !t.State.Terminal() && (t.Node.Silent || t.Node.TooOld)
}

// Runs reports whether a task's node has reported it as ready, and nobody has told it to stop. No task serves without that.
func Runs(state, desired api.TaskState) bool {
	return state == api.TaskRunning && desired == api.TaskRunning
}

// HasFailed reports whether a task in this state has ended with an error.
func HasFailed(state api.TaskState) bool { return state == api.TaskFailed || state == api.TaskRejected }

// State is how the newest task of a slot fares.
type State string

// The states. The rules say what each means.
const (
	Removed        State = "removed"
	Failed         State = "failed"
	Completed      State = "completed"
	Stopped        State = "stopped"
	AwaitsHeldNode State = "waits for an old task on a held node"
	Lost           State = "lost with its node"
	Paused         State = "paused"
	Serving        State = "serving"
	NoNode         State = "without a node"
	AwaitsVolume   State = "waits for a volume"
	StartFails     State = "cannot start"
	Restarting     State = "restarting"
	Starting       State = "starting"
)

// IsOver reports whether the newest task has ended without an error, or is meant to end.
func (s State) IsOver() bool { return s == Removed || s == Completed || s == Stopped }

// facts are what the rules see of a slot.
type facts struct {
	Task                     // the newest
	followsExit, hasHeldTask bool
}

// rules are tried in order, and the first that applies gives the state.
var rules = []struct {
	state   State
	applies func(facts) bool
}{
	{Removed, func(f facts) bool { return f.Desired >= api.TaskRemove }},
	{Failed, func(f facts) bool { return HasFailed(f.State) }},
	{Completed, func(f facts) bool { return f.State == api.TaskComplete }},
	{Stopped, func(f facts) bool { return f.State.Terminal() || f.Desired > api.TaskRunning }},
	// The orchestrator keeps a task at READY until the old one has ended, and a held node ends none.
	{AwaitsHeldNode, func(f facts) bool { return f.Desired == api.TaskReady && f.hasHeldTask }},
	// What a lost node has last said of a task may be long out of date.
	{Lost, func(f facts) bool { return f.Node.IsLost() }},
	{Paused, func(f facts) bool { return Runs(f.State, f.Desired) && f.Error == reason.Paused }},
	{Serving, facts.serves},
	{NoNode, func(f facts) bool { return f.State < api.TaskAssigned && f.Error != "" }},
	{AwaitsVolume, func(f facts) bool { return f.Error == reason.WaitsForVolume }},
	{StartFails, func(f facts) bool { return f.Error != "" }},
	{Restarting, func(f facts) bool { return f.followsExit }},
	{Starting, func(facts) bool { return true }},
}

// Slot is one reading of a slot. T is the caller's type of a task.
type Slot[T any] struct {
	State State
	// Serves says that a task serves, as far as the leader can tell. In a start-first update that is an older one, whatever the State.
	Serves bool
	// Witness is the task that shows the State: the awaited one for AwaitsHeldNode, and otherwise the newest.
	Witness T
	// FollowsExit says that the task before the newest has failed or exited. Exited is that task.
	FollowsExit bool
	Exited      T
}

// Read reads a slot from its tasks, the oldest first. There must be at least one. It allocates nothing.
func Read[T any](tasks []T, view func(T) Task) (slot Slot[T]) {
	var f facts
	var held T
	for i, task := range tasks {
		t := view(task)
		slot.Serves = slot.Serves || t.serves()

		switch behind := len(tasks) - 1 - i; {
		case behind == 0:
			f.Task = t
			slot.Witness = task
		case behind == 1 && (HasFailed(t.State) || t.State == api.TaskComplete):
			f.followsExit = true
			slot.Exited = task
		case t.isHeld(): // It may be any old task: after a rollback, the one in between has never run.
			f.hasHeldTask = true
			held = task
		}
	}

	for _, rule := range rules {
		if rule.applies(f) {
			slot.State = rule.state
			break
		}
	}

	slot.FollowsExit = f.followsExit
	if slot.State == AwaitsHeldNode {
		slot.Witness = held
	}
	return slot
}

// Group yields the tasks of each slot, given tasks that are sorted by slot. It reuses the slice.
func Group[T any, K comparable](tasks iter.Seq[T], slotOf func(T) K) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var slot []T
		var current K
		for t := range tasks {
			key := slotOf(t)
			if len(slot) > 0 && key != current {
				if !yield(slot) {
					return
				}
				slot = slot[:0]
			}
			current = key
			slot = append(slot, t)
		}
		if len(slot) > 0 {
			yield(slot)
		}
	}
}
