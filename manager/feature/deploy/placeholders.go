package deploy

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// setPlaceholdersAside takes the stack's placeholders out of the plan's copy of the cluster, and notes their ids.
func (p *planner) setPlaceholdersAside(ctx context.Context) error {
	p.placeholderIDs = map[string]string{}
	_, err := p.cluster.Update(ctx, func(tx store.WriteTx) error {
		for _, svc := range ledger.PlaceholdersOf(tx, p.stack) {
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
	return api.TaskID(tx.Cluster().GetId(), ledger.Stacks.Get(tx, p.stack).Version, spec.Name, 0)
}

// dropUnwantedPlaceholders removes those of earlier deploys that this one does not take over.
func (p *planner) dropUnwantedPlaceholders(tx store.WriteTx) {
	if p.intent == project.IntentVariables {
		return // A change of variables does not say which services the stack should have.
	}
	for _, svc := range ledger.PlaceholdersOf(tx, p.stack) {
		if p.target.Services[svc.Name].ID != svc.Id {
			ledger.RemoveService(tx, svc)
		}
	}
}

// writePlaceholder is for a step that has to wait.
func (p *pass) writePlaceholder(st *ledger.Step) {
	want := p.target.Services[st.Name]
	if st.Action != project.Create || st.Placeholder || store.IsJob(want.Spec) || p.tx.ServiceByName(st.Name) != nil {
		return
	}
	st.Placeholder = true
	spec := placeholder.For(want.Spec)
	spec.TaskTemplate.Networks = p.withoutNamesInUse(spec)
	if len(spec.TaskTemplate.Networks) == 0 {
		return
	}
	rec := ledger.PutService(p.tx, nil, ledger.Service{ID: want.ID, Spec: spec}, p.ReviseInTurn(p.tx, nil, spec), nil)
	rec.Author = p.Author
	rec.Note = revisionnote.PlaceholderPrefix + p.ID
}

// withoutNamesInUse returns the networks of a placeholder without the names that another service answers for, such as one that the
// deploy prunes at its end. The placeholder would get a share of that service's clients.
func (p *pass) withoutNamesInUse(spec *swarm.ServiceSpec) (networks []swarm.NetworkAttachmentConfig) {
	for _, attachment := range spec.TaskTemplate.Networks {
		inUse := resolvableNames(p.tx, attachment.Target)
		if inUse[spec.Name] {
			continue
		}
		attachment.Aliases = slices.DeleteFunc(slices.Clone(attachment.Aliases), func(alias string) bool { return inUse[alias] })
		networks = append(networks, attachment)
	}
	return networks
}

// resolvableNames returns the names that services on a network can resolve. That includes the names on their other networks.
func resolvableNames(tx store.ReadTx, network string) map[string]bool {
	visible := map[string]bool{}
	for _, svc := range tx.Services() {
		attachments := svc.Spec.TaskTemplate.Networks
		if slices.ContainsFunc(attachments, func(a swarm.NetworkAttachmentConfig) bool { return a.Target == network }) {
			for _, attachment := range attachments {
				visible[attachment.Target] = true
			}
		}
	}
	names := map[string]bool{}
	for _, svc := range tx.Services() {
		for _, attachment := range svc.Spec.TaskTemplate.Networks {
			if !visible[attachment.Target] {
				continue
			}
			names[svc.Name] = true
			for _, alias := range attachment.Aliases {
				names[alias] = true
			}
		}
	}
	return names
}

// undoPlaceholders removes those that this deploy has written, and whose turn has not come.
func (p *pass) undoPlaceholders() {
	for _, svc := range ledger.PlaceholdersOf(p.tx, p.Stack) {
		if st := p.Step(svc.Name); st != nil && st.Placeholder {
			ledger.RemoveService(p.tx, svc)
		}
	}
}
