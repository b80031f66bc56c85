package plan

import (
	"context"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func (p *planner) warnOfKeptSecrets(context.Context) error {
	p.warn(p.ReturnsTo.KeptSecrets...)
	return nil
}

func (p *planner) warnOfKeptDatabases(context.Context) error {
	for _, name := range p.ReturnsTo.KeptDatabases {
		p.Event(project.Warns, "service %s", ledger.ExplainKeptDatabase(p.ReturnsTo.Content.Services[name].Spec))
	}
	return nil
}

// warnOfEmptyRollback keeps anybody from taking the success of such a rollback for the return of older code.
func (p *planner) warnOfEmptyRollback(context.Context) error {
	if p.Intent != project.IntentRollback || len(p.plan.Changes) > 0 {
		return nil
	}

	const rolledBackAlready = "this rollback changes nothing, since the last change of stack %s has been rolled back already"
	switch {
	case p.Restoration == nil:
		p.Event(project.Warns, `this rollback changes nothing, since revision %d differs at most in what rollbacks keep: `+
			`to go further back, run "skein rollback %s" after it, or choose a revision with --to`, p.ReturnsTo.Revision, p.Stack)
	case p.Restoration.Further == 0:
		p.Event(project.Warns, rolledBackAlready+". There is no earlier good revision", p.Stack)
	default:
		p.Event(project.Warns, rolledBackAlready+`: to go further back, to revision %d, run "skein rollback %[1]s" after it`, p.Stack, p.Restoration.Further)
	}
	return nil
}
