package deploy

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/deploy/volumegroups"
	"skein/manager/store"
)

// groupVolumes returns the services of the project with their volume groups.
func (p *planner) groupVolumes() []project.Service {
	if p.single || p.earlier != nil { // stored specs have theirs
		return p.Services
	}
	services, others := slices.Clone(p.Services), maps.Clone(p.before.Services)
	var specs []*swarm.ServiceSpec
	for i := range services {
		s := &services[i]
		s.Spec = *clone(&s.Spec)
		specs = append(specs, &s.Spec)
		delete(others, s.Spec.Name)
	}
	if !p.Prune { // services of other profiles stay, and share their volumes too
		for _, name := range keys(others) {
			spec := clone(others[name].Spec)
			delete(spec.Labels, store.LabelVolumeGroup)
			specs = append(specs, spec)
		}
	}
	p.cluster.View(func(tx store.ReadTx) {
		if warnings := volumegroups.Assign(tx, specs); len(tx.Nodes()) > 1 {
			p.warn(warnings...)
		}
	})
	return services
}
