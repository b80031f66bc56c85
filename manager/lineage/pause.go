package lineage

import (
	"bytes"
	"maps"
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file says which writes end the pause of an update, and which leave an update as it is.

// NoteSent is NoteUpdate for a spec that a client has sent. If that changes nothing, it retries an update that paused for failed tasks.
func NoteSent(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) {
	isIdentical := bytes.Equal(rec.SpecJson, old.SpecJson)
	if isIdentical {
		rec.ForceUpdate = old.ForceUpdate // A retry may have raised it above that of the spec.
	}
	if !asksForRetry(tx, old, DecodeSpec(rec.SpecJson)) {
		NoteUpdate(tx, old, rec)
		return
	}

	// The failures so far do not count for a new revision. It is no change that a rollback could undo.
	if isIdentical {
		rec.ForceUpdate++
	}
	beginLineage(tx, old, rec)
	rec.Lineage.KeepsPrevious = true
	rec.UpdateStatus = nil
}

// IsRetryable reports whether an unchanged write would end the pause of an update.
func IsRetryable(tx store.ReadTx, svc *store.Service) bool {
	return UpdateFailed(tx, svc) && svc.UpdateStatus.Why().Code == reason.TaskFailed && !stillMissesPort(tx, svc)
}

// stillMissesPort reports whether an update has paused for a task that missed its port, and a later one was let run with the same fault.
// That one looks healthy, so a new update would complete at once.
func stillMissesPort(tx store.ReadTx, svc *store.Service) bool {
	if stateOf(svc) != swarm.UpdateStatePaused {
		return false
	}

	missesPort := func(t *store.Task) bool { return t != nil && t.Status.Why().Code == reason.NotListening }
	runsWithoutPort := func(t *store.Task) bool {
		return t.State == api.TaskRunning && t.Revision >= UpdateRevision(svc) && missesPort(t)
	}
	return missesPort(tx.Task(svc.UpdateStatus.Why().Name)) && slices.ContainsFunc(tx.TasksByService(svc.Id), runsWithoutPort)
}

func asksForRetry(tx store.ReadTx, old *store.Service, spec *swarm.ServiceSpec) bool {
	if !IsRetryable(tx, old) {
		return false
	}

	// Clients differ in the defaults that they spell out.
	sameSettings := maps.Equal(revise.SettingsOf(old.Spec), revise.SettingsOf(spec))
	return onlyScales(old.Spec, spec) && sameSettings && maps.Equal(old.Spec.Labels, spec.Labels)
}

// staysPausedForResponses reports whether an edit leaves the cause of HTTP errors as it is. Nothing watches the responses of such an
// update, and its tasks look healthy, so it would give the bad version to all replicas.
func staysPausedForResponses(old *store.Service, spec *swarm.ServiceSpec) bool {
	if stateOf(old) != swarm.UpdateStatePaused || old.UpdateStatus.Why().Code != reason.DeployFailed {
		return false
	}
	return !ignoresFailures(spec) && sameTasksAndRoutes(old.Spec, spec)
}

// leavesUpdateAlone reports whether an edit cannot be a repair, and the tasks that the update has made must go on counting for it.
// A new update would not answer for their failures.
func leavesUpdateAlone(tx store.ReadTx, old *store.Service, spec *swarm.ServiceSpec) bool {
	mayRepair := !sameTasksAndRoutes(old.Spec, spec) || !slices.Equal(portsOf(old.Spec), portsOf(spec))
	if mayRepair || ignoresFailures(spec) {
		return false
	}
	return stateOf(old) == swarm.UpdateStateUpdating || stillMissesPort(tx, old)
}

func ignoresFailures(spec *swarm.ServiceSpec) bool {
	return specdefault.UpdateConfig(spec.UpdateConfig).FailureAction == swarm.UpdateFailureActionContinue
}

func sameTasksAndRoutes(a, b *swarm.ServiceSpec) bool {
	sameTasks := !ReplacesTasks(a, b) && SameTemplate(a.TaskTemplate, b.TaskTemplate)
	return sameTasks && reflect.DeepEqual(route.OfSpec(a), route.OfSpec(b))
}

func portsOf(spec *swarm.ServiceSpec) []swarm.PortConfig {
	if spec.EndpointSpec == nil {
		return nil
	}
	return spec.EndpointSpec.Ports
}
