package plan

import (
	"context"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/volumegroup"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
)

// groupVolumes returns the services of the project with their volume groups.
func (p *planner) groupVolumes() []project.Service {
	if !p.Intent.BringsFiles() { // stored specs have theirs
		return p.Services
	}
	services, others := slices.Clone(p.Services), maps.Clone(p.before.Services)
	var specs []*swarm.ServiceSpec
	for i := range services {
		s := &services[i]
		s.Spec = *ledger.Clone(&s.Spec)
		specs = append(specs, &s.Spec)
		delete(others, s.Spec.Name)
	}
	if !p.Prune { // services of other profiles stay, and share their volumes too
		for _, name := range ledger.SortedKeys(others) {
			spec := ledger.Clone(others[name].Spec)
			delete(spec.Labels, store.LabelVolumeGroup)
			specs = append(specs, spec)
		}
	}
	p.view(func(tx store.ReadTx) {
		if warnings := volumegroup.Assign(tx, specs, p.facts.OfProject); len(tx.Nodes()) > 1 {
			p.warn(warnings...)
		}
	})
	return services
}

// planVolumes says what becomes of data. The copy has all services by now, and the records of volumes as they were.
func (p *planner) planVolumes(context.Context) error {
	p.view(func(tx store.ReadTx) {
		outlook := volumes.Open(tx, placement.Fits).Outlook()
		outlook.Former = p.before.AllSpecs()
		var services []*store.Service
		for _, name := range ledger.SortedKeys(p.target.Services) {
			if st, svc := p.rec.Step(name), tx.ServiceByName(name); st != nil && svc != nil {
				outlook.Add(svc, st.Action != "")
				if volumes.WaitsForAnonymous(svc.Spec) {
					p.plan.WaitForAnonymous = append(p.plan.WaitForAnonymous, name)
				}
				if st.Action != "" {
					services = append(services, svc)
				}
			}
		}
		if len(p.plan.Changes) > 0 {
			outlook.AddUnused(p.Stack)
		}
		p.plan.Volumes = append(outlook.Planned(), csi.Planned(tx, services)...)
		p.omitFoldersForFiles(tx)
		_, isPreview := previewstate.Get(tx, p.Stack) // Its data is meant to be thrown away.
		if !p.Intent.EditsRunningSpecs() && !isPreview {
			p.warn(backups.Annotate(tx, p.Stack, p.plan.Volumes)...)
		}
	})
	return nil
}
