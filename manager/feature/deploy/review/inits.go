package review

import (
	"skein/manager/api/project"
	"skein/manager/api/specdefault"
	"skein/manager/volumes"
)

// failedInitRisks finds the databases that would run on what a failed first start has left. An unchanged one counts too: a mended
// script would not run, and the deploy would succeed.
func (c *Change) failedInitRisks() (risks []project.Risk) {
	catalog := volumes.Open(c.Cluster, nil)
	for _, spec := range c.targetSpecs() {
		if spec == nil || spec.Mode.Replicated != nil && specdefault.Replicas(spec) == 0 {
			continue
		}

		for _, failed := range catalog.FailedInits(spec) {
			steps := catalog.StepsToRepeat(failed, c.Before.Services[spec.Name].Spec)
			risks = append(risks, project.Risk{Name: failed.Volume, Cause: failed.Cause(spec.Name), Fix: steps})
		}
	}
	return risks
}
