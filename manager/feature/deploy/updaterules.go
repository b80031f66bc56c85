package deploy

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// updateRules are what a deploy tells the orchestrator about a service beside its spec: see package updatestate.
type updateRules struct {
	KeepsFallback bool `json:",omitempty"`
	DefaultOrder  bool `json:",omitempty"`
}

// planUpdateRules returns the rules for a service of the project, given its spec as it will be stored.
func (p *planner) planUpdateRules(tx store.ReadTx, want project.Service, spec *swarm.ServiceSpec) updateRules {
	startFirst := spec.UpdateConfig != nil && spec.UpdateConfig.Order == swarm.UpdateOrderStartFirst
	if !startFirst || p.earlier != nil || tx.Cluster().GetFeatureLevel() < api.LevelRollouts {
		return updateRules{}
	}
	// A canary keeps all old tasks by itself. Only "stack deploy" sets RunJobs, and that command keeps Docker's pace.
	canary, _ := rollout.Parse(spec.Labels) // control has checked them
	return updateRules{KeepsFallback: canary == nil && !p.RunJobs && (!p.single || p.change != nil), DefaultOrder: want.DefaultOrder}
}

// namesStopFirst returns the value of service.NamesStopFirst. Only a file can tell: all other requests are made of stored specs.
func (p *planner) namesStopFirst(tx store.ReadTx, want project.Service) *bool {
	if p.single || p.earlier != nil || tx.Cluster().GetFeatureLevel() < api.LevelData {
		return nil
	}
	config := want.Spec.UpdateConfig
	if config != nil && config.Order == swarm.UpdateOrderStartFirst {
		return nil // The note does not count for this spec, and a rollback needs it again.
	}
	return new(config != nil && config.Order == swarm.UpdateOrderStopFirst)
}

// noteStopFirst is also for a service that the deploy does not write, since to name the default order need not change its spec.
func noteStopFirst(tx store.WriteTx, want service) {
	noted := updatestate.Has(tx, updatestate.NamedStopFirst, want.ID)
	switch {
	case want.NamesStopFirst == nil || *want.NamesStopFirst == noted:
	case noted:
		tx.Add(updatestate.NamedStopFirst.Delete(want.ID))
	default:
		tx.Add(updatestate.NamedStopFirst.Put(want.ID, true))
	}
}

// writeUpdateRules stores the rules together with the service. A rollback has no file that could change them.
func (r *record) writeUpdateRules(tx store.WriteTx, want service) {
	if want.Rules.KeepsFallback {
		tx.Add(updatestate.KeepsFallback.Put(want.ID, true))
	}
	noted := updatestate.Has(tx, updatestate.DefaultOrder, want.ID)
	switch {
	case r.Source != project.FromProject || noted == want.Rules.DefaultOrder:
	case noted:
		tx.Add(updatestate.DefaultOrder.Delete(want.ID))
	default:
		tx.Add(updatestate.DefaultOrder.Put(want.ID, true))
	}
}
