package orchestrator

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
)

// This file has the facts for one rule: while a slot wants a task, no update ends before its version has run.

// hasRun reports whether a task has come up, or has done its work before its node could report that.
func hasRun(t *store.Task) bool { return t.Started != 0 || t.State == api.TaskComplete }

// showsRun reports whether a task of the current version has run, or follows one that has. That one may be gone from the history.
func (v *serviceView) showsRun(t *store.Task) bool {
	followsRun := t.Restarts.GetUp() != 0 && !t.Restarts.GetFailed() // A failure sets Up too.
	return (hasRun(t) || followsRun) && v.clean(t)
}

// failedToStart returns one of the tasks that has failed before it ran; "" if none has.
func (p *pass) failedToStart(tasks []*store.Task) string {
	for _, t := range tasks {
		if _, failed := p.outcome(t, p.monitor); failed && !hasRun(t) {
			return t.ID
		}
	}
	return ""
}

// failedSlots counts the slots in which this update has failed. Added slots count only while the update waits for nothing but a first
// run, which it would otherwise do for ever.
func (p *pass) failedSlots() (failed, judged int) {
	judged = p.sum.made + p.sum.dirtySlots

	awaitsOnlyFirstRun := p.phase == policy.Updating && p.sum.hasRun+p.sum.failed+p.sum.dirtySlots+p.sum.coming == 0
	if awaitsOnlyFirstRun {
		return p.sum.failedToStart, judged + p.sum.failedToStart
	}
	return p.sum.failed, judged
}

// wantsTask reports whether a task of the current version can be expected in a slot, once it has a node and its turn.
func (p *pass) wantsTask(s *slot) bool {
	switch s.state {
	case slotSkipped, slotSuspended, slotFinished:
		return false
	case slotUnused:
		return s.slot == 0 // A numbered one is left over from a scale-down.
	case slotPaused:
		return slices.ContainsFunc(s.wanted, func(t *store.Task) bool { return t.Live() && p.clean(t) })
	}
	return true
}

// inheritsFirstRun reports whether the update that the spec has superseded was still waiting for this version to run. The write has ended
// that update, so a new one must wait in its place, even if no slot needs a turn or is on trial: they may be new, or on faulty nodes.
func (p *pass) inheritsFirstRun() bool {
	if !p.followsUnfinished() || configOf(p.svc).FailureAction == swarm.UpdateFailureActionContinue {
		return false
	}

	isAwaited := false
	for _, s := range p.slots {
		if slices.ContainsFunc(s.tasks, p.showsRun) {
			return false
		}
		if p.wantsTask(s) || s.awaitsNode && slices.ContainsFunc(s.tasks, p.ofEarlierAttempt) {
			isAwaited = true
		}
	}
	return isAwaited
}
