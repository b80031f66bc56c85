package orchestrator

import (
	"slices"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/scheduler"
)

// This file reads from a slot's tasks what the other slots of a rolling update must know of it.

// shareOf is what a slot contributes to a rolling update.
func (p *pass) shareOf(s *slot) share {
	before := p.sum.shares[s.place]
	sh := share{
		leave:   before.leave, // moveSlots keeps these two up
		moving:  before.moving,
		absent:  s.awaitsNode,
		present: !s.state.isSetAside() && slices.ContainsFunc(s.tasks, hasRun),
		wanting: p.wantsTask(s),
		hasRun:  slices.ContainsFunc(s.tasks, p.showsRun),
	}

	if s.state == slotSkipped || s.newest() == nil {
		return sh
	}
	if p.needsLastGood(s) {
		s.wakeAt(p.now + int64(roomPoll))
		sh.coming = true
		p.noteServing(s, &sh)
		return sh
	}

	fresh := p.fresh(s)
	tried := p.attemptOf(s, fresh)
	sh.results = tried.results
	sh.progress = p.progressOf(s, tried)
	sh.failedToStart = p.failedToStart(fresh)

	isDecided := sh.passed || sh.failed != ""
	sh.onTrial = !sh.dirty && !isDecided && p.isOnTrial(s)
	sh.passedEarlier = p.hasPassedEarlier(s)

	p.noteServing(s, &sh)
	if sh.servingOld && sh.failed == "" && p.awaitsAnotherTry(s, fresh) {
		sh.coming = true
	}
	return sh
}

// progressOf says what a slot counts as in its state.
func (p *pass) progressOf(s *slot, tried attempt) progress {
	asTried := progress{made: tried.isMade, busy: tried.isStarting, coming: tried.isStarting, watched: tried.isWatched}
	notWaitedFor := progress{made: tried.isMade}

	switch s.state {
	case slotOutdated, slotOldCrashed, slotFailedEarlier, slotEmptyAfterFailure:
		// It is neither made nor busy, even if it has had a new task: that one was called off.
		return progress{dirty: true, turn: p.turnOf(s), coming: tried.isStarting || s.isLost(), watched: tried.isWatched}

	case slotLost, slotEmpty:
		// It gets its next task in this pass.
		return progress{made: tried.isMade, busy: tried.isStarting, coming: true, watched: tried.isWatched}

	case slotWithoutNode, slotOccupied:
		if p.isStranded(s) {
			return progress{made: tried.isMade, stranded: true}
		}

	case slotPaused:
		// Only a new task that the node has already can come up there. The old one stays if its successor was called off.
		isOnItsWay := func(t *store.Task) bool { return t.State >= api.TaskAssigned && ofThisUpdate(p.svc, t) }
		if !slices.ContainsFunc(s.wanted, isOnItsWay) {
			return notWaitedFor
		}

	case slotSuspended:
		return notWaitedFor
	}
	return asTried
}

// noteServing fills in who serves in the slot, as it will be after the stops of this pass.
func (p *pass) noteServing(s *slot, sh *share) {
	sh.serving, sh.servingOld, sh.servingGood, sh.inFlight = false, false, false, false
	sh.starting = false
	for _, t := range s.tasks {
		switch {
		case !t.Live() || !p.reachable(t):
		case p.serves(t) && !s.ending[t]:
			sh.inFlight = sh.inFlight || sh.serving
			sh.serving = true
			sh.servingOld = sh.servingOld || !p.clean(t)
			sh.servingGood = sh.servingGood || p.servesLastGood(t)
		case t.Desired > api.TaskRunning || s.ending[t]:
			sh.inFlight = true
		case t.Desired == api.TaskRunning && t.State < api.TaskRunning:
			sh.starting = true
		}
	}
	if sh.busy && (!sh.serving || s.newest().Live()) {
		sh.inFlight = true
	}
}

// awaitsAnotherTry reports whether a new task of the slot was given up, with its node for example, and no other serves yet.
// That task may still report that it ran, but it has replaced nothing.
func (p *pass) awaitsAnotherTry(s *slot, fresh []*store.Task) bool {
	wasGivenUp := func(t *store.Task) bool { return t.Desired > api.TaskRunning && !ownEnd(p.svc, t) }
	hasTakenOver := func(t *store.Task) bool { return p.clean(t) && p.serves(t) }
	if s.state.isPaused() {
		return false // nothing comes up there
	}
	return slices.ContainsFunc(fresh, wasGivenUp) && !slices.ContainsFunc(s.tasks, hasTakenOver)
}

// isStranded reports whether a slot has no node through no fault of the update, or is locked out. Such a slot takes no turn from the others.
func (p *pass) isStranded(s *slot) bool {
	if s.state == slotOccupied {
		return p.isLockedOut(s)
	}
	if s.state != slotWithoutNode || p.leaving(s) {
		return false
	}
	next := s.wanted[0]
	if !noRoom(next) {
		return p.clean(next) // Its node is down.
	}
	if p.hasJustMadeRoom(s, next) {
		s.wakeAt(p.now + int64(roomPoll))
		return false
	}
	// An update from before the upgrade has not marked its tasks, so each of them may have replaced one that served.
	if lineage.HasLineage(p.svc) && next.Restarts.GetPredecessor() != api.Predecessor_SERVING {
		return true
	}
	// A task was stopped for this one. If the update went on, it could take down one slot after the other. That is only not its
	// doing if the node of that task has left since.
	for _, t := range slices.Backward(s.tasks) {
		if t.Started != 0 {
			n := p.node(p.view, t.NodeID)
			return n == nil || n.node.State != scheduler.Ready
		}
	}
	return false
}

// hasJustMadeRoom reports whether a pending task was kept off a node by an earlier one of its slot, whose end placement has yet to see.
func (p *pass) hasJustMadeRoom(s *slot, next *store.Task) bool {
	return slices.ContainsFunc(s.tasks, func(t *store.Task) bool {
		return t.State.Terminal() && t.Updated >= next.Created && p.room().Fits(t)
	})
}
