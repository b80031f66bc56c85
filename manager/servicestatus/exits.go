package servicestatus

import (
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/runflags"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file tells a server that has exited with 0 from a script that was meant to.

// ExitedInPlaceOfRunning reports whether a task, which may be nil, has replaced a running one and then exited with 0.
func ExitedInPlaceOfRunning(t *store.Task) bool {
	return t != nil && t.State == api.TaskComplete && orchestrator.ReplacedRunningTask(t)
}

// isExitedServer reports whether the task that has paused an update, which may be nil, exited with 0 where it should have kept running.
func (r *reading) isExitedServer(culprit *store.Task) bool {
	if !ExitedInPlaceOfRunning(culprit) {
		return false
	}

	spec := r.svc.Spec
	hasReplicas := spec.Mode.Replicated != nil && r.Wanted > 1
	oldTaskRuns := slices.ContainsFunc(r.tx.TasksByService(r.svc.Id), r.runs)
	return DeclaresServer(spec) || hasReplicas || oldTaskRuns
}

// DeclaresServer reports whether a spec has a route, or a published or exposed port.
func DeclaresServer(spec *swarm.ServiceSpec) bool {
	hasRoute := len(route.OfSpec(spec)) > 0
	publishesPort := spec.EndpointSpec != nil && len(spec.EndpointSpec.Ports) > 0
	return hasRoute || publishesPort || exposesPort(spec)
}

// exposesPort reports whether the service's file has the key expose.
func exposesPort(spec *swarm.ServiceSpec) bool {
	if spec.TaskTemplate.ContainerSpec == nil {
		return false
	}

	var config container.Config
	err := runflags.Apply(spec.TaskTemplate.ContainerSpec.Labels[runflags.Label], &config, &container.HostConfig{})
	return err == nil && len(config.ExposedPorts) > 0
}
