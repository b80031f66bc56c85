package plan

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/updatestate"
)

// planUpdateRules returns the rules for a service of the project, given its spec as it will be stored.
func (p *planner) planUpdateRules(tx store.ReadTx, want project.Service, spec *swarm.ServiceSpec) ledger.UpdateRules {
	if !ledger.HasStartFirst(spec) || p.Intent == project.IntentRollback {
		return ledger.UpdateRules{}
	}
	// A canary keeps all old tasks by itself. Docker's commands keep Docker's pace.
	canary, _ := rollout.Parse(spec.Labels) // control has checked them
	rules := ledger.UpdateRules{KeepsFallback: canary == nil && !p.Intent.FollowsDocker()}

	rules.OptionalOverlap = p.leavesOrderOpen(want)
	if have := tx.ServiceByName(spec.Name); p.Intent.EditsRunningSpecs() && have != nil && ledger.HasStartFirst(have.Spec) {
		// A stored spec cannot tell who has chosen its order.
		rules.OptionalOverlap = updatestate.Read(tx, have.Id).OptionalOverlap
	}
	rules.DefaultOrder = want.DefaultOrder || rules.OptionalOverlap
	return rules
}

// namesStopFirst returns the value of service.NamesStopFirst. Only a file can tell: all other requests are made of stored specs.
func (p *planner) namesStopFirst(want project.Service) *bool {
	if !p.Intent.BringsFiles() {
		return nil
	}
	config := want.Spec.UpdateConfig
	if config != nil && config.Order == swarm.UpdateOrderStartFirst {
		return nil // The note does not count for this spec, and a rollback needs it again.
	}
	return new(config != nil && config.Order == swarm.UpdateOrderStopFirst)
}

// paceOf is for a service whose file names none. Batches grow to a quarter of the replicas, since most tasks reserve none of the memory
// that they need.
func paceOf(tx store.ReadTx, have *store.Service, spec *swarm.ServiceSpec) updatestate.Pace {
	canary, _ := rollout.Parse(spec.Labels) // control has checked them
	replicas := adjusted.ReplicasOf(tx, have.Id, spec)
	if replicas < 2 || canary != nil || !orchestrator.MayGrow(tx, spec) || !lineage.ReplacesTasks(have.Spec, spec) {
		return updatestate.Pace{}
	}

	pace := updatestate.Pace{LeftToSkein: true}
	if replicas > 2 {
		pace.LargestBatch = uint64(max(2, (replicas+3)/4))
	}
	return pace
}
