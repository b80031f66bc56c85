package orchestrator

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/orchestrator/policy"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/runtime/reason"
	"skein/scheduler"
)

// This file puts the questions about an update to package policy.

// decide must be called anew after each change of the sums.
func (p *pass) decide() policy.Decision {
	if p.phase == policy.Idle {
		return policy.Decision{} // Most passes are spared the reading of rules and volumes.
	}

	failed, _ := p.failedSlots()
	slots := policy.Slots{
		Outdated: p.sum.dirtySlots, Begun: p.sum.made,
		Starting: p.sum.busy, Delaying: p.delaying, Coming: p.sum.coming, Failed: failed,
		Proven: p.sum.proven, Watched: p.sum.watched, Passed: p.sum.passed,
		Serving: p.sum.serving, ServingOld: p.sum.servingOld, ServingNew: p.sum.servingNew,
		NeedRoom: p.sum.needsRoom, Stranded: p.sum.stranded,
		Broken: p.sum.broken, OnTrial: p.sum.onTrial, PassedEarlier: p.sum.passedEarlier,
		Absent: p.sum.absent, Present: p.sum.present,
		Wanting: p.sum.wanting, HasRun: p.sum.hasRun,
	}
	update := p.describeUpdate()
	update.Phase = p.phase
	return policy.Decide(update, p.rules(), slots)
}

// describeUpdate leaves out the phase, which only a pass finds.
func (v *serviceView) describeUpdate() policy.Update {
	cfg, facts := configOf(v.svc), v.facts(v.svc.Spec)

	return policy.Update{
		Revision:        lineage.UpdateRevision(v.svc),
		Parallelism:     cfg.Parallelism,
		StartsFirst:     v.order() == swarm.UpdateOrderStartFirst,
		SharesNodes:     facts.req != nil && facts.req.MaxPerNode == 0 && len(facts.req.Ports) == 0,
		IgnoresFailures: cfg.FailureAction == swarm.UpdateFailureActionContinue,
		IsRouted:        facts.isRouted,
	}
}

func (v *serviceView) rules() updatestate.Rules {
	if v.updateRules == nil {
		v.updateRules = new(updatestate.Read(v.view, v.svc.Id))
	}
	return *v.updateRules
}

// rolling reports whether an update or a rollback is in progress.
func (p *pass) rolling() bool { return p.phase == policy.Updating || p.phase == policy.RollingBack }

// failedUpdate reports whether an update, and not a rollback, is paused.
func (p *pass) failedUpdate() bool {
	return p.phase == policy.PausedForTasks || p.phase == policy.PausedForResponses
}

func (v *serviceView) phaseOfPause() policy.Phase {
	if v.svc.UpdateStatus.Why().Code == reason.DeployFailed {
		return policy.PausedForResponses
	}
	return policy.PausedForTasks
}

// MayGrow reports whether updatestate.Pace would have an effect on a service with a spec.
func MayGrow(view store.ReadTx, spec *swarm.ServiceSpec) bool {
	svc := &store.Service{ServiceRecord: &api.ServiceRecord{}, Spec: spec}
	return newCache().viewOf(view, svc, time.Now()).describeUpdate().MayGoFaster()
}

// CertainOverlap returns how many new tasks are sure to run beside old ones at once, in an update of a service to its present spec.
func CertainOverlap(view store.ReadTx, svc *store.Service, pace updatestate.Pace, replicas int) int {
	v := newCache().viewOf(view, svc, time.Now())
	update := v.describeUpdate()
	overlap := policy.Overlap(update, updatestate.Rules{Pace: pace}, replicas)

	// Members take turns, and so may tasks that wait for what the old ones hold.
	req := v.facts(svc.Spec).req
	alwaysFits := update.SharesNodes && req.Reserve == (scheduler.Resources{}) && len(req.Generic) == 0
	if !alwaysFits || v.isMember {
		return min(overlap, 1)
	}
	return overlap
}

// WaitOf returns what the rolling update or rollback of a service waits for. It makes a pass whose writes are dropped.
func WaitOf(view store.ReadTx, svc *store.Service, now time.Time) policy.Wait {
	if !isUpdating(svc) || svc.Job() || hasCanary(view, svc.Id) {
		return policy.NoWait
	}

	p := New().newPass(view, svc, newSummary(svc, nil), now)
	p.loadAll()
	if svc.Spec.Mode.Global != nil {
		p.admitNodes()
	}

	cfg := configOf(svc)
	p.monitor = int64(cfg.Monitor)
	p.phase = p.phaseOfProgress()
	p.countShares()
	p.countDelays(cfg.Delay)
	return p.decide().Wait
}

func (v *serviceView) phaseOfProgress() policy.Phase {
	if v.rollsBack() {
		return policy.RollingBack
	}
	return policy.Updating
}
