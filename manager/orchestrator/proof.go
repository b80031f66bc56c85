package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file owns one rule: an update keeps the old version's capacity until one new task is proven. A version that opens its port and
// then fails would otherwise have replaced every replica by the time that its first task shows it.

// maxProofTime is the part of the monitor time that proves a task. Nodes confirm this running time whatever the spec says: see MonitorPeriods.
const maxProofTime time.Duration = DefaultMonitor

// noteProof fills in what the slot's new tasks contribute to the proof of their version.
func (p *pass) noteProof(s *slot, fresh []*store.Task, sh *share) {
	sh.needsRoom = slices.ContainsFunc(s.wanted, noRoom)

	// A failure that max_failure_ratio tolerates must leave the turn to another slot, or the update would wait for ever.
	if sh.failed != "" || sh.busy {
		return
	}

	sh.servingNew = slices.ContainsFunc(fresh, p.serves)
	for _, t := range fresh {
		passed, lookAgain := PassedMonitor(p.view, t, min(p.monitor, int64(maxProofTime)), p.now)
		if lookAgain != 0 {
			s.wakeAt(lookAgain)
		}
		sh.proven = sh.proven || passed
	}
}

// awaitsProof reports whether the update in progress has to keep the old capacity.
func (p *pass) awaitsProof() bool {
	if !p.rolling || p.rollsBack() || p.sum.servingOld == 0 {
		return false
	}
	if p.config().FailureAction == swarm.UpdateFailureActionContinue {
		return false
	}

	return p.sum.proven == 0 || p.responsesInDoubt()
}

// responsesInDoubt reports whether the new version of a judged change has yet to respond, or looks worse. The judge bounds both waits.
func (p *pass) responsesInDoubt() (inDoubt bool) {
	// A document that does not decode holds no update up.
	_ = store.Try(func() { inDoubt = updatestate.AwaitsAnswers.Get(p.view, p.svc.Id).Value })
	return inDoubt
}

// firstBatchIsFull reports whether no further slot may begin before the proof.
func (p *pass) firstBatchIsFull(cfg *swarm.UpdateConfig) bool {
	if cfg.Parallelism == 0 || !p.awaitsProof() {
		return false
	}

	size := p.config().Parallelism
	if p.isUnpacedPair(cfg) {
		size = 2
	}
	return uint64(p.sum.busy+p.sum.servingNew) >= size
}

// isUnpacedPair reports whether the update has two start-first slots, and a file that leaves the pace to Skein. Both old tasks stay
// anyway, so the second slot need not wait, and the deploy takes one monitor time instead of two.
func (p *pass) isUnpacedPair(cfg *swarm.UpdateConfig) bool {
	isUnpaced := cfg.Parallelism == 1 && updatestate.Has(p.view, Batches, p.svc.Id)
	return isUnpaced && route.IsRouted(p.svc.Spec) && p.sum.made+p.sum.dirtySlots == 2 && p.keepsServing(cfg)
}

// isKeptForProof reports whether an old task stays although its successor serves.
func (p *pass) isKeptForProof(s *slot, old *store.Task) bool {
	if !p.awaitsProof() || !p.servesOld(old) || Unhealthy(old.Status) {
		return false
	}
	if p.order() != swarm.UpdateOrderStartFirst || p.sum.needsRoom > 0 {
		return false
	}

	s.blocked = true
	return true
}
