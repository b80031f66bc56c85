package review

import (
	"fmt"
	"path"
	"slices"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// replacedStorageRisks finds the data that a service would start without.
func (c *Change) replacedStorageRisks() (risks []project.Risk) {
	catalog := volumes.Open(c.Cluster, placement.Fits)
	for _, st := range c.Steps {
		if st.Action == project.Create || st.Action == project.Update {
			risks = append(risks, c.replacementRisks(catalog, c.Cluster.ServiceByName(st.Name))...)
		}
	}
	return risks
}

// removedDataRisks finds the data that a removed service would leave to nobody.
func (c *Change) removedDataRisks() (risks []project.Risk) {
	removed := c.renamedSinceRemoval()
	for _, st := range c.Steps {
		if st.Action == project.Remove {
			removed = append(removed, st.Name)
		}
	}

	catalog := volumes.Open(c.Cluster, placement.Fits)
	for _, name := range removed {
		risks = append(risks, c.removalRisks(catalog, name)...)
	}
	return risks
}

// renamedSinceRemoval returns the services of a removed stack whose image comes back under a new name. Who leaves a service out altogether
// has removed it already.
func (c *Change) renamedSinceRemoval() (names []string) {
	if len(c.Before.Services) > 0 {
		return nil
	}

	former := c.Former.Services
	added := map[string]bool{} // by repository
	for name, svc := range c.Target.Services {
		if _, existed := former[name]; !existed && svc.Spec != nil {
			added[repositoryOf(svc.Spec)] = true
		}
	}

	for _, name := range ledger.SortedKeys(c.Written) {
		if _, returns := c.Target.Services[name]; !returns && added[repositoryOf(former[name].Spec)] {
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

func (c *Change) removalRisks(catalog *volumes.Catalog, service string) []project.Risk {
	var left []string
	for _, data := range c.Written[service] {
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
func (c *Change) replacementRisks(catalog *volumes.Catalog, svc *store.Service) (risks []project.Risk) {
	if svc == nil {
		return nil
	}

	for _, data := range c.Written[svc.Name] {
		other := catalog.Replacement(data, svc, c.Client.ImageVolumes[svc.Name])
		if other == "" || data.IsHostPath() && c.bindsCheckoutAt(svc.Spec, data.Path) {
			continue
		}

		risks = append(risks, project.Risk{
			Name:  data.Name(),
			Cause: fmt.Sprintf("service %s may start without its data: %s is in %s, and would be in %s", svc.Name, data.Path, data, other),
			Fix:   "Undo that change, or first restore a backup to the new place",
		})
	}
	return risks
}

// bindsCheckoutAt reports whether a service has the whole project at a path. Who deploys each release from a new folder means that one.
func (c *Change) bindsCheckoutAt(spec *swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(c.Project.Binds, func(b project.Bind) bool {
		isThere := func(m mount.Mount) bool { return ledger.SourceIs(b.Source)(m) && path.Clean(m.Target) == target }
		return IsWholeProject(b) && slices.ContainsFunc(ledger.BindsOf(spec), isThere)
	})
}
