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
)

// This file puts the questions of a pass to package policy.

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
	return policy.Decide(p.describeUpdate(), p.rules(), slots)
}

func (p *pass) describeUpdate() policy.Update {
	cfg, facts := p.config(), p.o.facts(p.svc.Spec)

	return policy.Update{
		Phase:           p.phase,
		Revision:        lineage.UpdateRevision(p.svc),
		Parallelism:     cfg.Parallelism,
		StartsFirst:     p.order() == swarm.UpdateOrderStartFirst,
		SharesNodes:     facts.req != nil && facts.req.MaxPerNode == 0 && len(facts.req.Ports) == 0,
		IgnoresFailures: cfg.FailureAction == swarm.UpdateFailureActionContinue,
		IsRouted:        facts.isRouted,
	}
}

func (p *pass) rules() updatestate.Rules {
	if p.updateRules == nil {
		p.updateRules = new(updatestate.Read(p.view, p.svc.Id))
	}
	return *p.updateRules
}

// rolling reports whether an update or a rollback is in progress.
func (p *pass) rolling() bool { return p.phase == policy.Updating || p.phase == policy.RollingBack }

// failedUpdate reports whether an update, and not a rollback, is paused.
func (p *pass) failedUpdate() bool {
	return p.phase == policy.PausedForTasks || p.phase == policy.PausedForResponses
}

func (p *pass) phaseOfPause() policy.Phase {
	if p.svc.UpdateStatus.Why().Code == reason.DeployFailed {
		return policy.PausedForResponses
	}
	return policy.PausedForTasks
}

// MayGrow reports whether updatestate.Pace would have an effect on a service with a spec.
func MayGrow(view store.ReadTx, spec *swarm.ServiceSpec) bool {
	svc := &store.Service{ServiceRecord: &api.ServiceRecord{}, Spec: spec}
	p := &pass{o: New(), svc: svc, data: dataRules{view: view, svc: svc}}
	return p.describeUpdate().MayGoFaster()
}

// WaitOf returns what the rolling update or rollback of a service waits for. It makes a pass whose writes are dropped.
func WaitOf(view store.ReadTx, svc *store.Service, now time.Time) policy.Wait {
	o := New()
	o.cluster.read(view.Cluster())

	p := o.newPass(view, svc, newSummary(svc, nil), now.UnixNano())
	if !p.updating() || svc.Job() || hasCanary(view, svc.Id) {
		return policy.NoWait
	}

	p.loadAll()
	if svc.Spec.Mode.Global != nil {
		p.admitNodes()
	}

	cfg := p.config()
	p.monitor = int64(cfg.Monitor)
	p.phase = p.phaseOfProgress()
	p.countShares()
	p.countDelays(cfg.Delay)
	return p.decide().Wait
}

func (p *pass) phaseOfProgress() policy.Phase {
	if p.rollsBack() {
		return policy.RollingBack
	}
	return policy.Updating
}
