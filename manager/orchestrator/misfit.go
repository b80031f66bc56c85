package orchestrator

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
)

// This file owns one rule: while the version of an update has never run and fits no node, lost and added replicas get the last good one.
// The slot that waits first gives up its pending task, and gets an old one like any other slot. The update then begins it again, and
// keeps that task even before it runs. So there is a pending task that says what is missing, and takes the first node that fits.

// lastGood is the revision that an unfinished update would be rolled back to.
func (v *serviceView) lastGood() uint64 { return v.svc.ServiceRecord.Previous }

// isOfLastGood includes the tasks from before a scaling or an edit that replaced none.
func (v *serviceView) isOfLastGood(t *store.Task) bool { return t.Revision <= v.lastGood() }

// isMisfit reports whether the rule applies. The service's own tasks do not count against the new version: people kill those to make room.
func (p *pass) isMisfit() bool {
	isUnfinished := p.phase == policy.Updating || p.failedUpdate()
	if !isUnfinished || p.sum.servingNew > 0 {
		return false
	}

	if p.misfit == nil {
		p.misfit = new(p.onlyLastGoodFits())
	}
	return *p.misfit
}

func (v *serviceView) onlyLastGoodFits() bool {
	return !v.room().FitsAlone(v.svc.Revision) && !v.hasFoundNode() && v.lastGoodCanRun()
}

// returnsToMisfit reports whether a global slot is back from a drain, during which the update to a misfit had nothing to do.
func (p *pass) returnsToMisfit(s *slot) bool {
	state := swarm.UpdateState(p.svc.UpdateStatus.GetState())
	isOver := state == "" || state == swarm.UpdateStateCompleted
	if s.state != slotEmpty || s.node == "" || !isOver {
		return false
	}
	return !p.clean(s.newest()) && p.onlyLastGoodFits()
}

// hasFoundNode reports whether a task of the new version has run, or is about to.
func (v *serviceView) hasFoundNode() (found bool) {
	v.view.EachTaskOfService(v.svc.Id, func(ref store.TaskRef) bool {
		if ref.Revision() <= v.lastGood() {
			return true
		}

		t := ref.Task()
		hasRun := t.Started != 0 || t.Restarts.GetUp() != 0
		isComing := t.Live() && t.Desired <= api.TaskRunning && v.reachable(t)
		found = (hasRun || isComing) && v.clean(t)
		return !found
	})
	return found
}

func (v *serviceView) lastGoodCanRun() bool {
	return v.canCreate(v.svc.Revs[v.lastGood()]) && v.room().FitsAlone(v.lastGood())
}

// fallsBack reports whether a slot gets the last good version when it needs a task.
func (p *pass) fallsBack(s *slot) bool {
	if !p.isMisfit() {
		return false
	}
	if s.node != "" {
		if n := p.node(p.view, s.node); n == nil || !p.matches(p.lastGood(), &n.node) {
			return false
		}
	}
	return !p.isSpent(s) && p.dataSuitsLastGood(s)
}

// isSpent reports whether the restart policy has given up the slot's old task.
func (p *pass) isSpent(s *slot) bool {
	for _, t := range slices.Backward(s.tasks) {
		switch {
		case t.Desired >= api.TaskRemove || p.waitsInVain(t):
		case t.Desired > api.TaskRunning:
			return p.wasLastAttempt(t)
		default:
			return slices.Contains(s.lost, t) && !p.mayReplace(t)
		}
	}
	return false
}

// dataSuitsLastGood reports whether no later version can have changed the slot's data. Unlike newVersionHadData it needs no pending task
// as its proof, and it also counts the versions between the last good and the current one.
func (p *pass) dataSuitsLastGood(s *slot) bool {
	spec := p.svc.Revs[p.lastGood()]
	tasks, _ := p.tasksWithDataOf(s.place, spec, spec)

	mayHaveChangedIt := func(t *store.Task) bool { return !p.isOfLastGood(t) && mayHaveStarted(t) }
	// The history loses its oldest tasks first. As long as it has an old one, it has all that came after it.
	isComplete := len(tasks) == 0 || slices.ContainsFunc(tasks, p.isOfLastGood)
	return isComplete && !slices.ContainsFunc(tasks, mayHaveChangedIt)
}

func (v *serviceView) waitsInVain(t *store.Task) bool {
	return t.State < api.TaskAssigned && !v.isOfLastGood(t)
}

// holderOf returns the task that runs in a slot or is going to, and that nothing but the update wants to replace; nil if there is none.
func (p *pass) holderOf(s *slot) *store.Task {
	isMoving := slices.ContainsFunc(s.leave, p.shallLeave)
	if s.unreachable != nil || isMoving {
		return nil
	}

	for _, tasks := range [][]*store.Task{s.leave, s.wanted} {
		for _, t := range tasks {
			if !p.waitsInVain(t) {
				return t
			}
		}
	}
	return nil
}

// needsLastGood reports whether the update has to leave a slot alone until that has an old task again.
func (p *pass) needsLastGood(s *slot) bool {
	return !s.state.isSetAside() && p.holderOf(s) == nil && p.fallsBack(s)
}

// withdrawMisfits removes the pending tasks of such slots. Placement may be giving one a node at this moment, so the slot gets its next
// task only in the next pass, which sees that.
func (p *pass) withdrawMisfits() {
	if p.phase == policy.Idle || p.sum.servingNew > 0 {
		return
	}

	for _, s := range p.slots {
		if s.state.isSetAside() || p.holderOf(s) != nil || !slices.ContainsFunc(s.wanted, p.waitsInVain) {
			continue
		}
		if !p.fallsBack(s) {
			s.wakeAt(p.now + int64(roomPoll)) // A node for the last good version may come back.
			continue
		}

		s.state = slotSkipped
		if n := len(s.lost); n > 0 && s.lost[n-1].StartAfter > p.now {
			s.wakeAt(s.lost[n-1].StartAfter) // Until then nothing would take its place.
			continue
		}
		for _, t := range s.wanted {
			if p.waitsInVain(t) {
				p.out.remove = append(p.out.remove, t.ID)
			}
		}
		p.out.cut()
	}
}
