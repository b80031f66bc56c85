package review

import (
	"fmt"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/volumes"
)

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
