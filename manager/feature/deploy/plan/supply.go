package plan

import (
	"maps"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// This file has the managers' part in the rule that a deploy changes only the credentials that its author has changed.
// A client judges variables, since its builds need them. supply_secrets.go judges secrets, since no client can read them.

// supplied is what a plan makes of the request's project.Supply.
type supplied struct {
	// memory is that of the stack before this deploy.
	memory variables.Memory
	// offers has the values that the deploy puts into force.
	offers []variables.Offer
	// rotated has the new values of stored variables.
	rotated map[string]string
}

// readSupply must run before the plan changes the request's services.
func (p *planner) readSupply(deployed project.Source) {
	p.supplied.memory = appvars.MemoryOf(deployed, p.Stack, p.Author)
	if p.Client.Supply == nil {
		return
	}
	p.supplied.offers = variables.OffersOf(*p.Client.Supply, &p.Project)

	isRotated := map[variables.Named]bool{}
	for _, group := range p.Client.Supply.Values {
		for _, name := range group.Rotated {
			isRotated[variables.Named{Kind: group.Kind, Name: name, File: group.File}] = true
		}
	}

	p.supplied.rotated = map[string]string{}
	for _, offer := range p.supplied.offers {
		if isRotated[offer.Named] {
			p.supplied.rotated[offer.Name] = offer.Text
		}
	}
}

// withRotated returns the variables as this deploy leaves them. It adds none: only "skein env" does that.
func (p *planner) withRotated(set appvars.Set, revision uint64, now time.Time) appvars.Set {
	set.Variables = maps.Clone(set.Variables)
	for name, value := range p.supplied.rotated {
		before := set.Variables[name]
		if before.Value == nil {
			continue
		}

		set.Variables[name] = appvars.Variable{
			Value: &value, Services: before.Services,
			Author: p.Author.String(), Changed: now, Confined: p.Checked != "", ByCI: true, Revision: revision,
		}
	}
	return set
}

// hasMissedRotation reports whether somebody has changed a credential since the client looked, as during its builds, and the request
// would take that back.
func (p *planner) hasMissedRotation(tx store.ReadTx, deployed project.Source) bool {
	if p.Client.Supply == nil || p.Client.Supply.After == deployed.Deploy {
		return false
	}

	valuesOf := func(deploy string) map[variables.Named]variables.Value {
		return variables.ValuesOf(ledger.Sources.Get(tx, deploy).Value, ledger.Revisions.Get(tx, deploy).Value.SpecsByName())
	}
	specs := map[string]*swarm.ServiceSpec{}
	for i, s := range p.Services {
		specs[s.Spec.Name] = &p.Services[i].Spec
	}

	seen := valuesOf(p.Client.Supply.After)
	wanted := variables.ValuesOf(*p.Source, specs)
	for name, now := range valuesOf(deployed.Deploy) {
		_, isWanted := wanted[name]
		if now.IsCredential && isWanted && now.Text != seen[name].Text && now.Text != wanted[name].Text {
			return true
		}
	}
	return false
}
