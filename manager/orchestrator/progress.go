package orchestrator

import (
	"slices"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
	"skein/scheduler"
)

// This file reads from a slot's tasks what the other slots of a rolling update must know of it.

// noteServing fills in who serves in the slot, as it will be after the stops of this pass.
func (p *pass) noteServing(s *slot, sh *share) {
	sh.serving, sh.servingOld, sh.servingGood, sh.inFlight = false, false, false, false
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
		}
	}
	if sh.busy && (!sh.serving || s.newest().Live()) {
		sh.inFlight = true
	}
}

// noteEvidence fills in whether one of the tasks that the update made has passed its monitor time, or is still being watched.
func (p *pass) noteEvidence(s *slot, fresh []*store.Task, sh *share) {
	wanted := false
	for _, t := range fresh {
		passed, lookAgain := PassedMonitor(p.view, t, p.monitor, p.now)
		if passed {
			sh.passed = true
			return
		}
		if lookAgain != 0 {
			s.wakeAt(lookAgain)
		}
		wanted = wanted || t.Desired <= api.TaskRunning
	}
	sh.watched = wanted && sh.failed == ""
}

// awaitsAnotherTry reports whether a new task of the slot was given up, with its node for example, and no other serves yet.
// That task may still report that it ran, but it has replaced nothing.
func (p *pass) awaitsAnotherTry(s *slot, fresh []*store.Task) bool {
	wasGivenUp := func(t *store.Task) bool { return t.Desired > api.TaskRunning && !p.ownEnd(t) }
	hasTakenOver := func(t *store.Task) bool { return p.clean(t) && p.serves(t) }
	if s.paused || s.suspended {
		return false // nothing comes up there
	}
	return slices.ContainsFunc(fresh, wasGivenUp) && !slices.ContainsFunc(s.tasks, hasTakenOver)
}

// stranded reports whether a slot has no node through no fault of the update. Such a slot takes no turn from the others.
func (p *pass) stranded(s *slot) bool {
	if !p.marksPredecessors || len(s.leave) > 0 || len(s.wanted) != 1 || p.leaving(s) {
		return false
	}
	next := s.wanted[0]
	if !noRoom(next) {
		return next.Live() && p.clean(next) && !p.reachable(next)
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
			n := p.o.node(p.view, t.NodeID)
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

// noteProof fills in what the slot's new tasks contribute to the proof of their version.
func (p *pass) noteProof(s *slot, fresh []*store.Task, sh *share) {
	sh.needsRoom = slices.ContainsFunc(s.wanted, noRoom)

	// A failure that max_failure_ratio tolerates must leave the turn to another slot, or the update would wait for ever.
	if sh.failed != "" || sh.busy {
		return
	}

	sh.servingNew = slices.ContainsFunc(fresh, p.serves)
	for _, t := range fresh {
		passed, lookAgain := PassedMonitor(p.view, t, min(p.monitor, int64(policy.MaxProofTime)), p.now)
		if lookAgain != 0 {
			s.wakeAt(lookAgain)
		}
		sh.proven = sh.proven || passed
	}
}
