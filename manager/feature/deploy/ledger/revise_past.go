package ledger

import (
	"iter"
	"slices"
	"sync"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store"
)

// This file answers what package revise asks about the earlier deploys of a stack.

// pastDeploys implements revise.Deploys. Each service of a stack asks, so it decodes each document only once.
type pastDeploys struct {
	tx          store.ReadTx
	newestFirst func() []pastDeploy
}

type pastDeploy struct {
	*Record
	services func() map[string]Service
}

func pastDeploysOf(tx store.ReadTx, stack string) pastDeploys {
	return pastDeploys{tx: tx, newestFirst: sync.OnceValue(func() (deploys []pastDeploy) {
		for _, rec := range History(tx, stack) {
			services := sync.OnceValue(func() map[string]Service { return Revisions.Get(tx, rec.ID).Value.Services })
			deploys = append(deploys, pastDeploy{Record: rec, services: services})
		}
		return deploys
	})}
}

func (d pastDeploys) Specs() iter.Seq[*swarm.ServiceSpec] {
	return func(yield func(*swarm.ServiceSpec) bool) {
		for _, rec := range d.newestFirst() {
			services := rec.services()
			for _, name := range SortedKeys(services) {
				if !yield(services[name].Spec) {
					return
				}
			}
		}
	}
}

// SetMaintenance looks at the last good deploy of the service, and at those since.
func (d pastDeploys) SetMaintenance(name string, r route.Route) bool {
	for _, rec := range d.newestFirst() {
		if rec.Source == project.FromCluster || rec.Step(name) == nil {
			continue
		}
		routes := route.Of(rec.services()[name].Asked())
		set := slices.ContainsFunc(routes, func(o route.Route) bool { return o.Same(r) && o.Maintenance })
		if set || rec.IsBaseline() {
			return set
		}
	}
	return false
}
