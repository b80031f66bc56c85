package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/scheduler"
)

// This file owns one rule: a serving task is not stopped unless something can take its place. Updates, rollbacks, moves and replacements
// after a partition all ask mayStop. Only orders go past it: scaling down, removal, and a drain whose tasks have nowhere to go.

// roomPoll is how often a slot without room asks again. Another service may free some, and that does not touch this slot.
const roomPoll = 5 * time.Second

// mayStop reports whether old may be stopped now for next, its successor. next is nil if it is about to be created.
func (p *pass) mayStop(s *slot, old, next *store.Task, order swarm.UpdateOrder) bool {
	switch {
	case (next == nil || !p.serves(next)) && p.heldBySet(old):
		return false
	case next == nil:
		return order == swarm.UpdateOrderStopFirst && p.takeRoomOf(s, old)
	case p.cutOff(next) && !p.cutOff(old) && p.serves(old):
		return p.yieldsRoom(s, old, next, order)
	case p.serves(next):
		return !p.isKeptForProof(s, old) && !p.isFallback(s, old) && !p.isKeptInFailedRollback(s, old, next)
	case order == swarm.UpdateOrderStartFirst:
		return noRoom(next) && p.mayGiveWay(s, old) && p.takeRoomOf(s, old)
	case noRoom(next):
		return !p.hasJustReturned(s, old, next) && p.takeRoomOf(s, old)
	}
	return p.prepared(next)
}

// hasJustReturned reports whether next was refused while the node of old was away, and placement may not have tried again yet.
// That leaves no sign if it is refused for the same reason, so the wait has a bound.
func (p *pass) hasJustReturned(s *slot, old, next *store.Task) bool {
	back := p.view.Node(old.NodeID).GetStatus().GetSince()
	until := back + int64(lookAgain)
	if back <= next.Updated || until <= p.now {
		return false
	}

	s.wakeAt(until)
	return true
}

// serves reports whether a task runs, is meant to, and can be reached.
func (v *serviceView) serves(t *store.Task) bool {
	return serving.Staying.Task(v.view, t) && v.reachable(t)
}

// prepared reports whether a task has all that it needs to start.
func (v *serviceView) prepared(t *store.Task) bool {
	return t.State >= api.TaskReady && t.State < api.TaskRunning && t.StartAfter <= v.now && v.reachable(t)
}

// reachable reports whether a task has a node that is not marked down.
func (v *serviceView) reachable(t *store.Task) bool { return v.isLiving(t.NodeID) }

// isLiving reports whether a node exists and is not marked down.
func (v *serviceView) isLiving(node string) bool {
	n := v.node(v.view, node)
	return n != nil && n.node.State != scheduler.Down
}

// takeRoomOf reports whether the successor of old would fit in its place, and if so counts that room as taken.
func (p *pass) takeRoomOf(s *slot, old *store.Task) bool {
	if !p.room().Fits(old) {
		s.wakeAt(p.now + int64(roomPoll))
		return false
	}
	p.room().Promise(old)
	return true
}

func (v *serviceView) room() *placement.InPlace {
	if v.inPlace == nil {
		v.inPlace = placement.NewInPlace(v.view, v.svc)
	}
	return v.inPlace
}

// isKeptForProof reports whether an old task stays although its successor serves.
func (p *pass) isKeptForProof(s *slot, old *store.Task) bool {
	if !p.decide().Keep.All || !p.servesOld(old) || Unhealthy(old.Status) {
		return false
	}
	s.blocked = true
	return true
}

// isKeptInFailedRollback reports whether old stays because next has yet to pass its monitor time. A rollback trusts its version only
// until that has failed.
func (p *pass) isKeptInFailedRollback(s *slot, old, next *store.Task) bool {
	isFailedRollback := p.paused && !p.failedUpdate()
	return isFailedRollback && p.servesOld(old) && !p.hasRunFor(s, next, p.monitor)
}

// isFallback reports whether old is the last task of its version, and has to stay.
func (p *pass) isFallback(s *slot, old *store.Task) bool {
	if !p.decide().Keep.Last || !p.isLastOld(s, old) {
		return false
	}
	s.blocked = true
	return true
}

// isLastOld reports whether a task serves an earlier version, and no other slot does. Tasks of an unfinished update are earlier ones too
// once a rotation or a second update follows it, so they count only if no task of the last good version is left.
func (p *pass) isLastOld(s *slot, t *store.Task) bool {
	own := p.sum.shares[s.place]
	if p.sum.servingGood > 0 {
		return p.sum.servingGood == 1 && own.servingGood && p.servesLastGood(t)
	}
	return p.sum.servingOld == 1 && own.servingOld && p.servesOld(t)
}

// servesOld reports whether a task serves a version other than the current one.
func (v *serviceView) servesOld(t *store.Task) bool { return v.serves(t) && !v.clean(t) }

// servesLastGood reports whether a task serves the version that an unfinished update would be rolled back to. The lineage keeps that
// one as the previous spec, however many changes have followed.
func (v *serviceView) servesLastGood(t *store.Task) bool {
	spec := v.svc.Revs[t.Revision]
	if spec == nil || v.svc.Previous == nil || v.rollsBack() || !v.servesOld(t) {
		return false
	}
	return v.facts(spec).version.Fingerprint == v.facts(v.svc.Previous).version.Fingerprint
}

// mayGiveWay reports whether a start-first slot whose new task finds no node may go on stop-first.
func (p *pass) mayGiveWay(s *slot, old *store.Task) bool {
	if p.paused || p.clean(old) || !p.reachable(old) {
		return false
	}
	if old.State != api.TaskRunning {
		return true
	}
	othersServe := p.sum.serving > 1
	if (othersServe || p.sum.inFlight > 0) && p.isFallback(s, old) {
		return false
	}
	if p.room().ByLimitOrPort(old) {
		return true // no further room would help, so the update would wait for ever
	}
	if !p.rules().DefaultOrder {
		return false
	}
	s.blocked = true

	// Another replica is being replaced after a drain or a crash. A short wait for it saves an outage.
	if !othersServe && p.sum.starting > 0 {
		return false
	}

	// A slot that is in the middle of its own handover may be about to free the extra room, or may just have, before placement has seen it.
	return p.sum.inFlight == 0 && !p.room().FitsBeside(old)
}

// endSurplus leaves one task to each slot that has several side by side, as soon as mayStop agrees.
func (p *pass) endSurplus() {
	for _, s := range p.slots {
		if s.state.isSetAside() || len(s.wanted) < 2 {
			continue
		}
		keep := p.survivor(s)
		for _, t := range s.wanted {
			if t == keep || s.ending[t] || s.ending[keep] {
				continue
			}
			duplicate := p.clean(t) && t.State < api.TaskRunning
			if duplicate || p.replaces(s, t, keep) {
				p.shutdown(s, t)
			}
		}
		p.out.cut()
	}
}

// replaces reports whether keep takes the place of a task beside it now.
func (p *pass) replaces(s *slot, t, keep *store.Task) bool {
	if !p.clean(keep) {
		// The update has yet to deal with the slot, or has failed. One task that serves is enough meanwhile.
		return p.serves(keep) && p.serves(t)
	}
	return p.mayStop(s, t, keep, swarm.UpdateOrderStartFirst)
}

// survivor returns the one of a slot's wanted tasks that is to stay.
func (p *pass) survivor(s *slot) *store.Task {
	bestOld, newest := s.wanted[0], s.wanted[len(s.wanted)-1]
	if i := slices.IndexFunc(s.wanted, p.servesLastGood); i >= 0 {
		bestOld = s.wanted[i]
	}
	if p.decide().Keep.InPlaceOfNew && (p.servesLastGood(bestOld) || p.isLastOld(s, bestOld)) {
		return bestOld // its version is known to work
	}
	if isStandIn(newest) && (p.clean(newest) || !p.clean(bestOld)) {
		return newest
	}
	var keep *store.Task
	for _, t := range s.wanted {
		if !p.clean(t) {
			continue
		}
		if keep == nil || p.serves(t) || !p.serves(keep) && t.State >= keep.State {
			keep = t
		}
	}
	if keep == nil {
		return bestOld
	}
	return keep
}

// withdrawSuccessors takes back the tasks that were not told to start and are not needed any more, because the task that they were to
// replace has come back or the spec has moved on. They are removed, since an update would read them in the history as an attempt.
func (p *pass) withdrawSuccessors() {
	for _, s := range p.slots {
		if s.state == slotSkipped || len(s.tasks) < 2 || len(s.wanted) == 0 {
			continue
		}
		old, next := s.wanted[0], s.newest()
		if old == next || next.Desired != api.TaskReady {
			continue
		}

		// Beside a task that runs and is up to date, endSurplus ends an outdated one. It does not if that task's node is down.
		runs := old.State == api.TaskRunning
		isLeftToEndSurplus := runs && p.clean(old) && p.reachable(old)
		outdated := !p.clean(next) && !isLeftToEndSurplus
		hasComeBack := runs && isStandIn(next)
		if !hasComeBack && !outdated {
			continue
		}
		isNext := func(t *store.Task) bool { return t == next }
		s.tasks = slices.DeleteFunc(slices.Clone(s.tasks), isNext)
		s.wanted = slices.DeleteFunc(slices.Clone(s.wanted), isNext)
		s.lost = slices.DeleteFunc(slices.Clone(s.lost), isNext)
		p.renewState(s)
		p.out.remove = append(p.out.remove, next.ID)
		p.out.cut()
	}
}

// waitsForStop reports whether the slot's next task must wait because another one is still stopping. Start-first tasks run side by side
// anyway, as far as mayOverlap lets them, so a long request on an old task delays no update and no rollback. node is that of the next
// task, or "" while it has none.
func (p *pass) waitsForStop(s *slot, node string) bool {
	// A dead node is not waited for. But an order to start cannot be taken back, and a task that has no living node may start on that very one
	// when it returns, with the old task still running there.
	isStopping := p.leaving(s) || slices.ContainsFunc(s.tasks, s.isStopping) && !p.isLiving(node)
	if !isStopping {
		return p.waitsForFormerNode(s)
	}
	if p.svc.Job() || p.order() == swarm.UpdateOrderStopFirst {
		return true
	}
	if p.opts.drainOrder == swarm.UpdateOrderStopFirst {
		return !p.rolling()
	}
	return false
}
