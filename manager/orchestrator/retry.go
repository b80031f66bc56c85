package orchestrator

import (
	"slices"

	"skein/manager/api"
	"skein/manager/store"
)

// This file owns one rule: while a failure repeats, editing or retrying the update costs no further serving replica. Such a write begins
// a new update of the same version. The slots that the earlier attempt has reached look up to date, but have proved nothing yet.

func (v *serviceView) followsUnfinished() bool {
	return v.svc.Lineage.GetKeepsPrevious() && !v.rollsBack()
}

// judgesAddedSlots reports whether the slots that come from scaling up count for the update. With a host port or a limit per node, one
// of them may take the node of the slot that has failed, and must then take its trial too.
func (v *serviceView) judgesAddedSlots() bool {
	return v.followsUnfinished() && v.svc.Spec.Mode.Global == nil && !v.describeUpdate().SharesNodes
}

// ofEarlierAttempt reports whether a task has the current version, from an unfinished update that the current one has superseded.
func (v *serviceView) ofEarlierAttempt(t *store.Task) bool {
	if !v.followsUnfinished() || t.Desired >= api.TaskRemove {
		return false
	}
	return !v.isOfLastGood(t) && !ofThisUpdate(v.svc, t) && v.clean(t)
}

// showsFailure reports whether a task of an earlier attempt has failed, or follows one that has.
func (p *pass) showsFailure(t *store.Task) bool {
	if !p.ofEarlierAttempt(t) {
		return false
	}
	if t.State == api.TaskComplete && !conditionAllows(p.svc, t) {
		return false // It may have done work that must not be done twice.
	}

	// Slots get their states before rollout has set p.monitor.
	_, failed := p.outcome(t, int64(configOf(p.svc).Monitor))
	return failed || t.Restarts.GetFailed()
}

func (p *pass) hasFailedBefore(s *slot) bool { return slices.ContainsFunc(s.tasks, p.showsFailure) }

// hasPassedEarlier reports whether a task of an earlier attempt serves in a slot, and has passed its whole monitor time. That lets the
// fallback go, which may hold the only place for the one task that this update has left to make.
func (p *pass) hasPassedEarlier(s *slot) bool {
	return slices.ContainsFunc(s.tasks, func(t *store.Task) bool {
		return p.ofEarlierAttempt(t) && p.serves(t) && p.hasRunFor(s, t, p.monitor)
	})
}

// isOnTrial reports whether a slot that an earlier attempt has reached has yet to show that the version works. That takes the whole
// monitor time, since nothing else in this update watches its task.
func (p *pass) isOnTrial(s *slot) bool {
	if s.state.isSetAside() || !slices.ContainsFunc(s.tasks, p.ofEarlierAttempt) || p.isStranded(s) {
		return false
	}

	// The task that such a slot gets in this pass will be on trial, and no serving slot may begin in between.
	onTrial := s.state == slotLost || s.state == slotEmpty
	for _, t := range s.tasks {
		if t.Desired > api.TaskRunning || !p.clean(t) || p.onFaultyNode(t) {
			continue
		}

		if p.hasRunFor(s, t, p.monitor) {
			return false
		}
		onTrial = true
	}
	return onTrial
}
