package drive

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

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
