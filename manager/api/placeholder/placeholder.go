// Package placeholder describes a service that a deploy has yet to create. Its placeholder has its name, aliases and virtual addresses,
// so that other services can resolve it from the deploy's first step. It is never a version of the service.
package placeholder

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

// Label marks a placeholder. Managers accept no spec with it from a client.
const Label = "io.skein.stack.placeholder"

// Is reports whether a spec, which may be nil, is that of a placeholder.
func Is(spec *swarm.ServiceSpec) bool { return spec != nil && spec.Labels[Label] != "" }

// For returns the placeholder of a service. It has none of its settings, so nothing scales it, routes to it or claims a volume for it.
func For(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	result := &swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: spec.Name, Labels: map[string]string{api.StackLabel: spec.Labels[api.StackLabel], Label: "true"}},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(0))}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: spec.TaskTemplate.ContainerSpec.Image},
			Networks:      slices.Clone(spec.TaskTemplate.Networks),
		},
	}
	if spec.EndpointSpec != nil {
		result.EndpointSpec = &swarm.EndpointSpec{Mode: spec.EndpointSpec.Mode}
	}
	return result
}
