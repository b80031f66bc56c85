package plan

import (
	"context"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// planRouteRetests lets a rollback return to a revision whose routes had failed, since a migration by hand may have cured it.
func (p *planner) planRouteRetests(context.Context) error {
	if p.Intent != project.IntentRollback {
		return nil
	}

	var tested *ledger.Record
	p.view(func(tx store.ReadTx) { tested = ledger.LastRouteTest(tx, p.Stack, p.ReturnsTo.Revision) })
	if tested == nil {
		return nil
	}

	p.rec.Retests = p.Earlier.WithTestedRoutes(tested.NewRoutes.Failing)
	for _, name := range p.rec.Retests {
		p.Event(project.Warns, "revision %d had failed, because no route of %s worked. "+
			"If none works now, this rollback stays in place and exits with 1", tested.Revision, name)
	}
	return nil
}
