package deploy

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/runflags"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file decides about a paused update whose tasks have all exited with 0 and are not restarted. That may be a broken server, or the
// fix for a setup script that hung. The orchestrator pauses for both.

// exitedInPlaceOfRunning reports whether a task, which may be nil, has replaced a running one and then exited with 0.
func exitedInPlaceOfRunning(t *store.Task) bool {
	return t != nil && t.State == api.TaskComplete && orchestrator.ReplacedRunningTask(t)
}

// isExitedServer reports whether the task that has paused an update, which may be nil, exited with 0 where it should have kept running.
func (r *reading) isExitedServer(culprit *store.Task) bool {
	if !exitedInPlaceOfRunning(culprit) {
		return false
	}

	spec := r.svc.Spec
	hasRoute := len(route.OfSpec(spec)) > 0
	publishesPort := spec.EndpointSpec != nil && len(spec.EndpointSpec.Ports) > 0
	hasReplicas := spec.Mode.Replicated != nil && r.Wanted > 1
	oldTaskRuns := slices.ContainsFunc(r.tx.TasksByService(r.svc.Id), r.runs)
	return hasRoute || publishesPort || exposesPort(spec) || hasReplicas || oldTaskRuns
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

// completeFinishedUpdates ends the pauses that a successful deploy has found harmless. They would keep the app degraded for ever.
func (p *pass) completeFinishedUpdates() {
	for _, st := range p.Steps {
		svc, status := p.service(st.Name), p.status[st.Name]
		allCompleted := status.Wanted > 0 && status.Completed >= status.Wanted
		if svc == nil || !paused(svc) || !allCompleted {
			continue
		}

		if st.changes() && exitedInPlaceOfRunning(p.tx.Task(svc.UpdateStatus.Why().Name)) {
			const text = `warning: service %s was running, but its new version has exited with 0 and is not restarted. If it should keep running: skein rollback %s`
			p.Warnings = append(p.Warnings, fmt.Sprintf(text, svc.Name, p.Stack))
		}

		completed := &api.UpdateStatus{
			ServiceId: svc.Id,
			State:     string(swarm.UpdateStateCompleted),
			Started:   svc.UpdateStatus.Started,
			Completed: p.now.UnixNano(),
			Message:   "update completed",
			Reason:    reason.Reason{Code: reason.Rolling}.Encode(),
		}
		if svc.UpdateStatus.State == string(swarm.UpdateStateRollbackPaused) {
			completed.State = string(swarm.UpdateStateRollbackCompleted)
			completed.Message = "rollback completed"
		}
		p.tx.Add(expectService(svc))
		p.tx.Add(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: completed}})
	}
}
