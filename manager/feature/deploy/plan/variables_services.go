package plan

import (
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// imposeRecipients is for a client that reads the stack's variables, but not yet the services that were named for them.
func (p *planner) imposeRecipients(tx store.ReadTx, set appvars.Set) {
	app := ledger.EmptyApp(*p.Source)
	app.Recipients = set.Recipients()
	if p.Source.Origins != nil || len(app.Recipients) == 0 {
		return
	}
	app.Scopes = appvars.ScopesOf(tx, p.Stack)
	p.Services = ledger.Clone(p.Services)
	for i, s := range p.Services {
		if s.Spec.TaskTemplate.ContainerSpec != nil {
			app.Services[s.Spec.Name] = &p.Services[i].Spec
		}
	}
	app.ApplyByName(set.Values(), ledger.SortedKeys(app.Recipients))
}
