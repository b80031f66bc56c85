package control

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/protection"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// keepUnmentionedPolicies completes a spec that docker stack deploy sends with the backup and standby policies that its file leaves out.
// That command sends one service at a time, so package deploy moves policies between services when it has sent them all.
func keepUnmentionedPolicies(tx store.ReadTx, old *store.Service, spec *swarm.ServiceSpec) (_ *swarm.ServiceSpec, warnings []string) {
	// Below this level a file has no way to end a policy but to leave it out.
	if tx.Cluster().GetFeatureLevel() < api.LevelRollouts || len(protection.Labels(old.Spec)) == 0 {
		return spec, nil
	}
	change := protection.Change{Before: []*swarm.ServiceSpec{old.Spec}, After: []*swarm.ServiceSpec{spec}}
	for _, other := range orchestrator.OthersOfStack(tx, old) {
		change.Untouched = append(change.Untouched, other.Spec)
	}
	decision := protection.Deploy(change)
	return decision.ApplyTo(spec), decision.Kept
}
