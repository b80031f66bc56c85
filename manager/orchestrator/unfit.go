package orchestrator

import (
	"cmp"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file owns one rule: a task that its node keeps from running is tried on a better node at once, and says nothing about its
// version. Without a better node nothing is excused, so restart delays and verdicts work as they do on a sound node.

// ExcuseByNode puts the blame for a reported failure on the node, if the node's conditions can explain it. It changes report.Reason.
// A bad version gains nothing by this, because its next task fails on a fit node.
func ExcuseByNode(view store.ReadTx, t *store.Task, report *api.TaskReport, conditions api.Conditions) {
	state := api.TaskState(report.State)
	failed := state == api.TaskFailed || state == api.TaskRejected
	if !failed || !conditions.Unfit() || report.Cause() != reason.ByApp {
		return
	}
	why := report.Why()
	svc := view.Service(t.ServiceID)
	if svc == nil || failsAnywhere(why.Code) {
		return
	}
	if t.Slot == 0 && !SuspendsGlobalTasks(conditions) {
		return
	}
	if t.Slot != 0 && (alreadyRetried(view, t) || !placement.NewInPlace(view, svc).FitsElsewhere(t)) {
		return
	}
	why.Code = cmp.Or(why.Code, reason.Other)
	why.Cause = reason.ByNode
	report.Reason = why.Encode()
}

// failsAnywhere reports whether a failure is a mistake in the spec, which no condition of a node explains.
func failsAnywhere(code reason.Code) bool {
	switch code {
	case reason.ImageMissing, reason.ImageRefused, reason.RegistryLogin, reason.NoCommand, reason.Template:
		return true
	}
	return false
}

// SuspendsGlobalTasks reports whether global services treat a node like a paused one: it keeps the tasks that it has, and gets its next
// ones when it can start them again.
func SuspendsGlobalTasks(conditions api.Conditions) bool {
	return conditions.Actionable().PreventStarts()
}

// stuckOnUnfitNode reports whether a task should be given up because its node cannot start it and another one can. A job's task is never
// given up, since it may have begun its work without the managers knowing.
func (v *serviceView) stuckOnUnfitNode(t *store.Task, n *knownNode) bool {
	if t.State >= api.TaskStarting || t.Slot == 0 || v.svc.Job() {
		return false
	}
	if !n.rec.Conditions().Actionable().PreventStarts() {
		return false
	}
	return !alreadyRetried(v.view, t) && v.room().FitsElsewhere(t)
}

// alreadyRetried reports whether the last two tasks before this one were given up on the same node. Placement then finds no better node,
// and trying again without a delay would be an endless loop. One is not enough: it may have been replaced before the condition was known.
func alreadyRetried(view store.ReadTx, t *store.Task) bool {
	inARow := 0
	for _, earlier := range view.TasksBySlot(t.ServiceID, t.Slot, "") {
		if earlier.Generation >= t.Generation {
			break
		}
		givenUp := earlier.Started == 0 || EndCause(earlier) == reason.ByNode
		if givenUp && earlier.NodeID == t.NodeID && earlier.Revision == t.Revision {
			inARow++
		} else {
			inARow = 0
		}
	}
	return inARow >= 2
}
