package orchestrator

import (
	"slices"

	"skein/manager/api"
	"skein/manager/store"
)

// slotState says what kind of slot a pass has before it. Each slot has exactly one, and DESIGN.md has the table.
//
// What can be true in several states is a fact beside the state: whether a slot moves off its node, is on trial, or needs the last good
// version, and how far its new task has come.
type slotState uint8

const (
	slotUnused            slotState = iota // it has no task, not even one that has ended
	slotEmpty                              // it needs a task and has none to replace, as when the node of a global service has come back
	slotEmptyAfterFailure                  // the same, and this version has failed there in an earlier attempt
	slotOutdated                           // it has only earlier versions, and this update has not tried yet
	slotFailedEarlier                      // this version has failed there in an earlier attempt, and is not trying again right now
	slotOldCrashed                         // its task of an earlier version has just ended by itself
	slotLost                               // it has lost its task, and has no other yet
	slotFinished                           // nothing runs there, and the restart policy wants nothing more
	slotWithoutNode                        // its only task fits on no node, or is on one that is down
	slotOccupied                           // a task runs there, or is on its way

	// A pass sets a slot aside with one of these. The slot then keeps it, whatever its tasks are.
	slotSkipped   // the pass has dealt with it already, or its node takes part in nothing
	slotPaused    // its node keeps what it has, also what waits there to run, and gets nothing new
	slotSuspended // the same, because its node cannot start tasks
)

// renewState must be called when the tasks of a slot have been sorted into wanted, leave and lost, and when a pass changes these groups.
func (p *pass) renewState(s *slot) {
	if !s.state.isSetAside() {
		s.state = p.stateOf(s)
	}
}

// stateOf reads the state of a slot from its tasks. The first case that applies decides.
func (p *pass) stateOf(s *slot) slotState {
	newest := s.newest()
	if newest == nil {
		return slotUnused
	}

	hasTask := len(s.wanted) > 0 || len(s.leave) > 0
	allRetired := !hasTask && len(s.lost) == 0
	isEmpty := allRetired && !p.wasLastAttempt(newest)

	// A new task that was stopped beside the old one, by a drain say, was no attempt.
	wasCalledOff := newest.Desired > api.TaskRunning && !ownEnd(p.svc, newest) && len(s.wanted) > 0
	wasTried := ofThisUpdate(p.svc, newest) && !wasCalledOff

	hasFailedEarlier := p.showsFailure(newest)
	isTrying := func(t *store.Task) bool { return t.Desired == api.TaskRunning && p.clean(t) }

	switch {
	case isEmpty && hasFailedEarlier:
		// It is filled like any empty slot, but an update must see whether the failure repeats before it risks another.
		return slotEmptyAfterFailure

	case isEmpty:
		// It gets the current version when it is filled, so it needs no turn.
		return slotEmpty

	case hasTask && !wasTried && !s.holds(p.clean):
		// One task that is up to date would be enough, even if it has to leave its node: the move replaces it.
		return slotOutdated

	case allRetired && !wasTried && !p.clean(newest):
		// The restart policy has given up the old version, which says nothing about the new one.
		return slotOutdated

	case hasFailedEarlier && !s.holds(isTrying):
		// The update gives it a new task, without the restart delay and whatever attempts it has used up.
		return slotFailedEarlier

	case s.isLost() && ownEnd(p.svc, newest) && !p.clean(newest):
		// It would be replaced anyway, but not before the update has stopped a task that serves.
		return slotOldCrashed

	case s.isLost():
		// The restart policy decides, so it needs no turn.
		return slotLost

	case allRetired:
		// A task that may be replaced always is, in the transaction that retires it. So this one was the last.
		return slotFinished

	case len(s.wanted) == 1 && len(s.leave) == 0 && p.lacksNode(s.wanted[0]):
		// Whose fault that is can take a question to placement, so only an update asks: see isStranded.
		return slotWithoutNode
	}
	return slotOccupied
}

// lacksNode reports whether placement has found no node for a task, or its node is down.
func (v *serviceView) lacksNode(t *store.Task) bool { return noRoom(t) || t.Live() && !v.reachable(t) }

// holds reports whether a task that is wanted, or runs until it has moved, matches.
func (s *slot) holds(matches func(*store.Task) bool) bool {
	return slices.ContainsFunc(s.wanted, matches) || slices.ContainsFunc(s.leave, matches)
}

// isLost reports whether a slot has lost a task, and wants no other yet. An old one may still run until it has moved.
func (s *slot) isLost() bool { return len(s.lost) > 0 && len(s.wanted) == 0 }

// isOutdated is for slices.ContainsFunc. One such slot is enough to begin an update.
func isOutdated(s *slot) bool { return s.state == slotOutdated }

// isSetAside reports whether the pass gives the slot no further task.
func (state slotState) isSetAside() bool { return state == slotSkipped || state.isPaused() }

func (state slotState) isPaused() bool { return state == slotPaused || state == slotSuspended }

// isEmpty reports whether the slot has had tasks, needs another, and has none to replace.
func (state slotState) isEmpty() bool { return state == slotEmpty || state == slotEmptyAfterFailure }

// needsTurn reports whether an update in progress has yet to begin the slot.
func (state slotState) needsTurn() bool {
	switch state {
	case slotOutdated, slotOldCrashed, slotFailedEarlier, slotEmptyAfterFailure:
		return true
	}
	return false
}
