package plan

import (
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
)

// ignoreImageCheck treats a service whose end others wait for as the dispatcher treats a job: the HEALTHCHECK of its image must not stop it.
// One that is stored without that gets it with its next image, so that an unchanged file does not run it again.
func ignoreImageCheck(spec *swarm.ServiceSpec, have *store.Service) {
	cs, off := spec.TaskTemplate.ContainerSpec, []string{"NONE"}
	if cs == nil || cs.Healthcheck != nil || spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil {
		return
	}
	if have != nil {
		if old := have.Spec.TaskTemplate.ContainerSpec; old != nil && old.Image == cs.Image && (old.Healthcheck == nil || !slices.Equal(old.Healthcheck.Test, off)) {
			return
		}
	}
	cs.Healthcheck = &container.HealthConfig{Test: off}
}
