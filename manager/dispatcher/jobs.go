package dispatcher

import (
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
)

// withoutImageCheck turns the HEALTHCHECK of a job's image off: it asks the server that the image runs by default, and would stop the job in the
// middle of its work. A command of the job's own stays.
func withoutImageCheck(cs *swarm.ContainerSpec) *swarm.ContainerSpec {
	if cs == nil || cs.Healthcheck != nil && len(cs.Healthcheck.Test) > 0 {
		return cs
	}
	own := *cs
	own.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
	return &own
}
