package orchestrator

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
)

// attempt is how far the tasks have come that the current update has made in a slot. The slot's state decides what that counts as.
type attempt struct {
	results

	isMade     bool // there are such tasks
	isStarting bool // none of them is up yet
	isWatched  bool // one has yet to pass its monitor time
}

// attemptOf reads the attempt from the slot's fresh tasks.
func (p *pass) attemptOf(s *slot, fresh []*store.Task) attempt {
	if len(fresh) == 0 {
		return attempt{}
	}
	comesFromScaling := fresh[0] == s.tasks[0] && !fresh[0].Restarts.GetUpdated()
	if comesFromScaling && !p.judgesAddedSlots() {
		return attempt{}
	}

	tried := attempt{isMade: true}
	tried.needsRoom = slices.ContainsFunc(s.wanted, noRoom)
	for _, t := range fresh {
		up, failed := p.outcome(t, p.monitor)
		if failed || t.Restarts.GetFailed() {
			tried.failed = t.ID
		}

		up = cmp.Or(t.Restarts.GetUp(), up)
		if up != 0 && (tried.up == 0 || up < tried.up) {
			tried.up = up
		}
	}

	// The new tasks may have been told to end before they ran, or lost with their node. No other will come if the restart policy wants
	// none, or if one of an earlier revision that asks for the same runs there again: its node was drained, and then was not.
	isWanted := slices.ContainsFunc(fresh, func(t *store.Task) bool { return t.Desired <= api.TaskRunning })
	isNeedless := !isWanted && slices.ContainsFunc(s.wanted, p.clean)
	if tried.up == 0 && (p.finished(s) || isNeedless) {
		tried.up = fresh[len(fresh)-1].Updated
	}

	hasPassed := slices.ContainsFunc(fresh, func(t *store.Task) bool { return p.hasRunFor(s, t, p.monitor) })
	isUseless := slices.ContainsFunc(s.wanted, p.uselessSuccessor) // It may run, but the old version still does the work.
	tried.isStarting = tried.up == 0 || isUseless
	tried.isWatched = isWanted && !hasPassed && tried.failed == ""
	tried.passed = hasPassed && !isUseless

	// A failure that max_failure_ratio tolerates must leave the turn to another slot, or the update would wait for ever.
	if tried.failed != "" || tried.isStarting {
		return tried
	}

	tried.servingNew = slices.ContainsFunc(fresh, p.serves)
	for _, t := range fresh {
		if p.hasRunFor(s, t, min(p.monitor, int64(policy.MaxProofTime))) {
			tried.proven = true
		}
	}
	return tried
}

// hasRunFor reports whether a task is known to have run for a period. If time alone can change that, its slot is looked at again then.
func (p *pass) hasRunFor(s *slot, t *store.Task, period int64) bool {
	passed, lookAgain := PassedMonitor(p.view, t, period, p.now)
	if lookAgain != 0 {
		s.wakeAt(lookAgain)
	}
	return passed
}
