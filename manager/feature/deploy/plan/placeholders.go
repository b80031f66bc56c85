package plan

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// setPlaceholdersAside takes the stack's placeholders out of the plan's copy of the cluster, and notes their ids.
func (p *planner) setPlaceholdersAside(ctx context.Context) error {
	p.placeholderIDs = map[string]string{}
	_, err := p.cluster.Update(ctx, func(tx store.WriteTx) error {
		for _, svc := range ledger.PlaceholdersOf(tx, p.Stack) {
			p.placeholderIDs[svc.Name] = svc.Id
			ledger.RemoveService(tx, svc)
		}
		return nil
	})
	return err
}

// newServiceID returns the id of a service that the deploy creates.
func (p *planner) newServiceID(tx store.ReadTx, spec *swarm.ServiceSpec) string {
	if id := p.placeholderIDs[spec.Name]; id != "" && !store.IsJob(spec) {
		return id
	}
	// Placement takes services in the order of their ids: a random one would make two plans differ.
	return api.TaskID(tx.Cluster().GetId(), ledger.Stacks.Get(tx, p.Stack).Version, spec.Name, 0)
}

// dropUnwantedPlaceholders removes those of earlier deploys that this one does not take over.
func (p *planner) dropUnwantedPlaceholders(tx store.WriteTx) {
	if p.Intent == project.IntentVariables {
		return // A change of variables does not say which services the stack should have.
	}
	for _, svc := range ledger.PlaceholdersOf(tx, p.Stack) {
		if p.target.Services[svc.Name].ID != svc.Id {
			ledger.RemoveService(tx, svc)
		}
	}
}
