package orchestrator

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
	"skein/runtime/reason"
)

// rollout drives the rolling update. It returns true when a rollback begins or resumes: everything else waits for the next pass. How far the
// update is, is read from the tasks: those of the current revision in slots that had older ones were made by it.
func (p *pass) rollout() bool {
	st := p.svc.UpdateStatus
	state := swarm.UpdateState(st.GetState())
	void := p.superseded(state)
	if state == swarm.UpdateStateRollbackCompleted && slices.ContainsFunc(p.slots, isOutdated) {
		// A node has come back with tasks of the version that was rolled back. To replace them is the rest of that rollback.
		p.setStatus(st, swarm.UpdateStateRollbackStarted, st.Why(), resumedMessage(st))
		return true
	}
	cfg := configOf(p.svc)
	p.monitor = int64(cfg.Monitor)
	if p.standsStill() {
		p.paused = true
		if state == swarm.UpdateStatePaused {
			p.phase = p.phaseOfPause()
		}
		p.countShares()
		return false
	}
	if !isUpdating(p.svc) || void {
		// An update that was superseded by a spec which leaves nothing to do still has to be called complete.
		if !p.hasWork(state == "" || void) && (!void || state == swarm.UpdateStateCompleted) {
			return false
		}
		state = swarm.UpdateStateUpdating
		st = &api.UpdateStatus{Started: max(p.now, p.svc.RevisionCreated())}
		p.setStatus(st, state, reason.Reason{Code: reason.Rolling}, inProgress)
	}
	p.phase = p.phaseOfProgress()
	p.countShares()
	if p.tooManyFailures(&cfg) {
		p.phase = policy.Idle
		if state == swarm.UpdateStateUpdating {
			p.phase = p.phaseOfPause()
		}
		return p.react(&cfg, st, state)
	}
	p.repairMembers()
	p.startSlots(&cfg)
	if p.decide().Complete {
		p.complete(st, state)
	}
	return false
}

// hasWork reports whether an update has to begin. A spec that has had none yet also answers for the slots that would get or keep its
// version by themselves: otherwise it would count as good without having run.
func (p *pass) hasWork(isNewSpec bool) bool {
	if slices.ContainsFunc(p.slots, p.returnsToMisfit) {
		return true
	}
	if isNewSpec && p.whole {
		return p.inheritsFirstRun() || slices.ContainsFunc(p.slots, func(s *slot) bool {
			stillWaits := s.slot != 0 && p.followsUnfinished() && slices.ContainsFunc(s.wanted, p.waitsInVain)
			return stillWaits || s.state.needsTurn() || p.isOnTrial(s) || p.isOutOfReach(s)
		})
	}
	return slices.ContainsFunc(p.slots, isOutdated)
}

// isOutOfReach reports whether a global slot has an earlier version on a node that is down or silent.
func (p *pass) isOutOfReach(s *slot) bool {
	t := s.newest()
	return s.awaitsNode && t != nil && !p.clean(t)
}

// configOf returns the settings in force: those of the rollback, if there is one, or else of updates.
func configOf(svc *store.Service) swarm.UpdateConfig {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	if state == swarm.UpdateStateRollbackStarted || state == swarm.UpdateStateRollbackPaused {
		return specdefault.UpdateConfig(rollbackConfig(svc))
	}
	return specdefault.UpdateConfig(svc.Spec.UpdateConfig)
}

// rollbackConfig is that of the spec. Without one, a service that returns with its stack keeps the order of its updates: it may be healthy,
// and must lose no more requests on the way back than on the way there.
func rollbackConfig(svc *store.Service) *swarm.UpdateConfig {
	u := svc.Spec.UpdateConfig
	if u == nil || svc.Spec.RollbackConfig != nil {
		return svc.Spec.RollbackConfig
	}
	if why := svc.UpdateStatus.Why().Code; why == reason.StackRollback || why == reason.DeployFailed {
		return &swarm.UpdateConfig{Parallelism: u.Parallelism, Order: u.Order}
	}
	return nil
}

// order is the order in force, as far as the service's data allows it.
func (v *serviceView) order() swarm.UpdateOrder {
	return v.allowedOrder(v.orderInForce(configOf(v.svc).Order))
}

// rollsBack reports whether a rollback is in progress.
func (v *serviceView) rollsBack() bool {
	return swarm.UpdateState(v.svc.UpdateStatus.GetState()) == swarm.UpdateStateRollbackStarted
}

func (p *pass) countShares() {
	for _, s := range p.slots {
		p.sum.set(s.place, p.shareOf(s))
	}
}

// standsStill reports whether a rolling update or rollback waits for the next change.
func (v *serviceView) standsStill() bool {
	state := swarm.UpdateState(v.svc.UpdateStatus.GetState())
	return (state == swarm.UpdateStatePaused || state == swarm.UpdateStateRollbackPaused) && !v.superseded(state)
}

// isUpdating reports whether a rolling update or rollback is under way.
func isUpdating(svc *store.Service) bool {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	return state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted
}

// superseded: a spec written after an update began or ended makes its status void, unless it only scales the update.
func (v *serviceView) superseded(state swarm.UpdateState) bool {
	switch state {
	case swarm.UpdateStateUpdating, swarm.UpdateStatePaused, swarm.UpdateStateCompleted:
		return lineage.UpdateRevision(v.svc) == v.svc.Revision && v.svc.RevisionCreated() > v.svc.UpdateStatus.Started
	}
	return false
}

// outcome says of a task when it came up, or ended without having, and whether it failed in the eyes of an update.
func (p *pass) outcome(t *store.Task, monitor int64) (up int64, failed bool) {
	if EndCause(t) != reason.ByApp {
		return t.Started, false
	}

	failed = FailedWithin(t, monitor) && !p.endedAsMeant(t)
	if failed && p.excused(t) {
		return 0, false // The slot is still coming up.
	}
	if t.Started == 0 {
		return t.Updated, failed
	}
	return t.Started, failed
}

// fresh are the slot's tasks that this update has made.
func (p *pass) fresh(s *slot) (tasks []*store.Task) {
	for _, t := range s.tasks {
		if ofThisUpdate(p.svc, t) && t.Desired < api.TaskRemove {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// ofThisUpdate reports whether a task was made for the current spec. Scaling makes a new revision, and the update goes on through it.
func ofThisUpdate(svc *store.Service, t *store.Task) bool {
	return t.Revision >= lineage.UpdateRevision(svc)
}

// countDelays counts the slots that are up, and within the delay before the next may begin. It returns when the first delay ends, or 0.
func (p *pass) countDelays(delay time.Duration) (next int64) {
	for at, up := range p.sum.recent {
		over := up + int64(delay)
		if over <= p.now {
			delete(p.sum.recent, at)
			continue
		}

		if !p.sum.shares[at].busy {
			p.delaying++
		}
		if next == 0 || over < next {
			next = over
		}
	}
	return next
}

func (p *pass) tooManyFailures(cfg *swarm.UpdateConfig) bool {
	failed, judged := p.failedSlots()
	return cfg.FailureAction != swarm.UpdateFailureActionContinue && failed > 0 && float32(failed)/float32(judged) > cfg.MaxFailureRatio
}

const (
	inProgress        = "update in progress"
	rollbackCompleted = "rollback completed"
)

// resumedMessage is the message of a completed rollback that has to go on. The cause of a failure stays, for complete to repeat it.
func resumedMessage(st *api.UpdateStatus) string {
	if st.Why().Code.Failure() {
		return strings.TrimPrefix(st.Message, rollbackCompleted+": ")
	}
	return "rollback in progress"
}

func (p *pass) setStatus(old *api.UpdateStatus, state swarm.UpdateState, why reason.Reason, message string) {
	p.out.last = p.status(old, state, why, message)
}

func (v *serviceView) status(old *api.UpdateStatus, state swarm.UpdateState, why reason.Reason, message string) []*api.Change {
	st := &api.UpdateStatus{ServiceId: v.svc.Id, State: string(state), Started: old.GetStarted(), Message: message, Reason: why.Encode()}
	if state == swarm.UpdateStateCompleted || state == swarm.UpdateStateRollbackCompleted {
		st.Completed = v.now
	}
	return []*api.Change{{Kind: &api.Change_UpdateStatus{UpdateStatus: st}}}
}

// startSlots begins as many dirty slots as the policy allows.
func (p *pass) startSlots(cfg *swarm.UpdateConfig) {
	delayEnds := p.countDelays(cfg.Delay)

	for p.decide().MayBegin && !p.full() {
		at, ok := p.sum.nextDirty()
		if !ok {
			return
		}
		p.beginSlot(p.at(at))
	}

	if p.decide().Wait == policy.ForDelay {
		p.wakeAt(delayEnds)
	}
}

// beginSlot starts a dirty slot, and counts it as busy.
func (p *pass) beginSlot(s *slot) {
	p.startSlot(s, p.order())
	sh := share{progress: progress{made: true, busy: true, coming: true}, onTrial: p.hasFailedBefore(s)}
	p.noteServing(s, &sh)
	p.sum.set(s.place, sh)
}

// startSlot makes the slot's new task. Stop-first ends the old ones now, or when the new one is prepared; it runs when they ended.
// Start-first keeps one of them until the new one runs.
func (p *pass) startSlot(s *slot, order swarm.UpdateOrder) {
	inherited := &api.Restarts{Updated: true}
	s.pulling = false // an earlier attempt is over

	var keep *store.Task
	if order == swarm.UpdateOrderStartFirst {
		keep = p.untilServing(s)
	} else {
		keep = p.untilPrepared(s)
	}

	holder := p.holderOf(s)
	if !slices.ContainsFunc(s.tasks, p.serves) && holder != nil && p.isOfLastGood(holder) && p.fallsBack(s) {
		keep = holder
		inherited.Predecessor = api.Predecessor_SERVING // It will serve by the time that the new task has a node.
	}
	if keep != nil && order != swarm.UpdateOrderStartFirst {
		s.pulling = true
		inherited.Moved = p.now
	}

	for _, t := range slices.Concat(s.wanted, s.leave) {
		if t != keep {
			p.shutdown(s, t)
		}
	}
	p.retireLost(s)
	if s.pulling {
		s.wanted, s.leave = nil, []*store.Task{keep}
	}
	p.createOf(p.svc.Revision, s, 0, inherited)
	s.state = slotSkipped
	p.out.cut()
}

// untilServing returns the task that a start-first slot keeps until its next one serves; nil if none is worth keeping.
func (p *pass) untilServing(s *slot) (keep *store.Task) {
	for _, t := range slices.Concat(s.wanted, s.leave) {
		if noRoom(t) || s.unreachable != nil || p.clean(t) {
			continue // it serves nobody, and could take the node that the new one needs
		}
		if t.Desired < api.TaskRunning && p.hasOptionalOverlap() {
			continue // it waits for the same memory as the new one will, and both would start when that is free
		}
		if p.servesLastGood(t) {
			return t
		}
		if keep == nil || (t.State == api.TaskRunning && keep.State != api.TaskRunning) {
			keep = t
		}
	}
	return keep
}

// complete ends the update or rollback.
func (p *pass) complete(st *api.UpdateStatus, state swarm.UpdateState) {
	switch why := st.Why(); {
	case state != swarm.UpdateStateRollbackStarted:
		p.setStatus(st, swarm.UpdateStateCompleted, reason.Reason{Code: reason.Rolling}, "update completed")
	case why.Code.Failure(): // the status is all that Docker's clients show
		p.setStatus(st, swarm.UpdateStateRollbackCompleted, why, rollbackCompleted+": "+st.Message)
	default:
		p.setStatus(st, swarm.UpdateStateRollbackCompleted, why, rollbackCompleted)
	}
}
