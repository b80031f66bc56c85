package ledger

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/revise"
	"skein/manager/store"
)

// This file describes a deploy to package revise, which decides what its services keep.

// ChangeOf returns a change of a stack as it is, to which the caller adds what it wants.
func ChangeOf(tx store.ReadTx, stack string, intent revise.Intent, stage revise.Stage) revise.Change {
	return revise.Change{Intent: intent, Stage: stage, Stack: stack, InForce: ServicesOf(tx, stack), Deploys: pastDeploysOf(tx, stack)}
}

func (r *Record) Intent() revise.Intent {
	switch r.Source {
	case project.FromRollback:
		return revise.BackToGood
	case project.FromEnv:
		return revise.ByHand
	}
	return revise.FromFile
}

// asItWouldReturn returns the content of a revision with the given settings, and with the variables that were set since.
// credentials are those that it keeps, and may be nil.
func (e Entry) asItWouldReturn(tx store.ReadTx, settings StackSettings, credentials *revise.DeployedCredentials) (Revision, revise.Result) {
	content := e.Content.With(settings)
	names := SortedKeys(content.Services)
	change := revise.Change{Intent: revise.BackToGood, Stage: revise.Choosing, Stack: e.Stack, Credentials: credentials, Contents: content.Settings().Data}
	for _, name := range names {
		change.Wanted = append(change.Wanted, revise.Wanted{Spec: content.Services[name].Spec, StackRevision: &e.Revision})
	}
	result := revise.Revise(tx, change)
	for i, name := range names {
		svc := content.Services[name]
		svc.Spec = result.Services[i].Spec()
		content.Services[name] = svc
	}
	return content, result
}

// ReviseInTurn returns what a step writes. have is nil for a new service.
func (r *Record) ReviseInTurn(tx store.ReadTx, have *store.Service, planned *swarm.ServiceSpec) revise.Revised {
	change := revise.Change{Intent: r.Intent(), Stage: revise.InTurn, Stack: r.Stack, Wanted: []revise.Wanted{{Spec: planned}}}
	if have != nil && r.Before != nil {
		change.InForce = []*store.Service{have}
		change.Wanted[0].Settings = r.Before.Services[have.Name]
	}
	return revise.Revise(tx, change).Services[0]
}
