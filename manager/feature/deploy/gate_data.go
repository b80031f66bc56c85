package deploy

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// noteWrittenData must run before the plan writes to its copy of the cluster, or replaces binds.
func (p *planner) noteWrittenData(context.Context) error {
	if !p.isGated() {
		return nil
	}

	p.written = map[string][]volumes.Written{}
	p.view(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, placement.Fits)
		for name, svc := range p.former(tx).Services {
			if svc.Spec != nil {
				p.written[name] = slices.DeleteFunc(catalog.WrittenBy(svc.Spec), p.uploadsInPlaceOf)
			}
		}
	})
	return nil
}

// checkAbandonedData finds the data that a service would start without, and that which a removed service would leave to nobody.
func (p *planner) checkAbandonedData(context.Context) error {
	var risks []project.Risk
	p.view(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, placement.Fits)
		for _, st := range p.rec.Steps {
			switch st.Action {
			case project.Remove:
				risks = append(risks, p.removalRisks(catalog, st.Name)...)
			case project.Create, project.Update:
				risks = append(risks, p.replacementRisks(catalog, tx.ServiceByName(st.Name))...)
			}
		}

		for _, name := range p.renamedSinceRemoval(tx) {
			risks = append(risks, p.removalRisks(catalog, name)...)
		}
	})

	p.addRisk(risks...)
	return nil
}

// renamedSinceRemoval returns the services of a removed stack whose image comes back under a new name. Who leaves a service out altogether
// has removed it already.
func (p *planner) renamedSinceRemoval(tx store.ReadTx) (names []string) {
	if len(p.before.Services) > 0 {
		return nil
	}

	former := p.former(tx).Services
	added := map[string]bool{} // by repository
	for name, svc := range p.target.Services {
		if _, existed := former[name]; !existed && svc.Spec != nil {
			added[repositoryOf(svc.Spec)] = true
		}
	}

	for _, name := range keys(p.written) {
		if _, returns := p.target.Services[name]; !returns && added[repositoryOf(former[name].Spec)] {
			names = append(names, name)
		}
	}
	return names
}

// repositoryOf returns the image of a spec without its tag and digest.
func repositoryOf(spec *swarm.ServiceSpec) string {
	named, err := reference.ParseNormalizedNamed(spec.TaskTemplate.ContainerSpec.Image)
	if err != nil {
		return spec.TaskTemplate.ContainerSpec.Image // It is an id.
	}
	return named.Name()
}

func (p *planner) removalRisks(catalog *volumes.Catalog, service string) []project.Risk {
	var left []string
	for _, data := range p.written[service] {
		if !catalog.IsTaken(data) {
			left = append(left, data.String())
		}
	}
	if len(left) == 0 {
		return nil
	}

	return []project.Risk{{
		Name:  service,
		Cause: fmt.Sprintf("service %s would be removed, and no other service takes its data in %s", service, shortList(left)),
		Fix:   "Check that no Compose file or profile is missing. A renamed service must mount the same named volume at the same path",
	}}
}

// replacementRisks takes the service as the plan leaves it. That is nil if the forecast has ended before its turn.
func (p *planner) replacementRisks(catalog *volumes.Catalog, svc *store.Service) (risks []project.Risk) {
	if svc == nil {
		return nil
	}

	for _, data := range p.written[svc.Name] {
		other := catalog.Replacement(data, svc, p.review.ImageVolumes[svc.Name])
		if other == "" || data.IsHostPath() && p.bindsCheckoutAt(svc.Spec, data.Path) {
			continue
		}

		risks = append(risks, project.Risk{
			Name:  data.Name(),
			Cause: fmt.Sprintf("service %s would start without its data: %s is in %s, and would be in %s", svc.Name, data.Path, data, other),
			Fix:   "Undo that change, or first restore a backup to the new place",
		})
	}
	return risks
}

// bindsCheckoutAt reports whether a service has the whole project at a path. Who deploys each release from a new folder means that one.
func (p *planner) bindsCheckoutAt(spec *swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
		isThere := func(m mount.Mount) bool { return sourceIs(b.Source)(m) && path.Clean(m.Target) == target }
		return isWholeProject(b) && slices.ContainsFunc(bindsOf(spec), isThere)
	})
}

// uploadsInPlaceOf reports whether the file's x-skein.binds asks for the project's files in the place of a folder of the nodes. That setting
// names the very path, as --allow would. The node's folder may be in another checkout.
func (p *planner) uploadsInPlaceOf(data volumes.Written) bool {
	return slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
		return b.Decided == project.BindFiles && data.IsHostPath() && strings.HasSuffix(data.Name(), path.Join("/", b.Path))
	})
}
