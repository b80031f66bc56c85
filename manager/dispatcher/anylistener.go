// This file decides whether the new tasks of an update have to listen on some port, although no file may declare one.

package dispatcher

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/ephemeral"
	"skein/manager/api/memberset"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/runtime/reason"
)

// listenerSurvey is how the tasks of a service listened when its update began. It is kept until the update ends, because the old tasks
// that are left later prove nothing: there may be none, or only the leader of some standbys.
type listenerSurvey struct {
	revision  uint64
	allListen bool

	// endedFor is the first revision of the update in which a task has waited in vain. A rollback is another update, and waits again.
	endedFor uint64
	// searchedAt is the version of the store that was last searched for such a task, so that a large batch costs one search.
	searchedAt uint64
}

// listenerWait is what a new task was told about listening on some port.
type listenerWait uint8

const (
	noListenerWait       listenerWait = iota
	listenerWaitIfNeeded              // its node will most likely go by a declared port
	listenerWaitOnly                  // nothing else is known to keep it from being ready
)

// mayAwaitListener reports whether a service, which may be nil, has several replicas that stand in for each other behind a VIP.
func mayAwaitListener(svc *store.Service) bool {
	if svc == nil || svc.Job() || svc.Spec.Labels[memberset.Label] != "" {
		return false
	}
	return len(svc.Vips) > 0 && !hasOneReplica(svc)
}

// refreshSurvey reports whether a service is being updated or rolled back, and all its tasks listened on one fixed port before.
func (d *Dispatcher) refreshSurvey(tx store.ReadTx, serviceID string) bool {
	svc := tx.Service(serviceID)
	if !mayAwaitListener(svc) {
		delete(d.listeners.surveys, serviceID)
		return false
	}

	switch swarm.UpdateState(svc.UpdateStatus.GetState()) {
	case swarm.UpdateStateUpdating, swarm.UpdateStateRollbackStarted:
	case swarm.UpdateStatePaused, swarm.UpdateStateRollbackPaused:
		return false // The survey stays for what follows, since the tasks of a bad version may not listen.
	default:
		delete(d.listeners.surveys, serviceID)
		return false
	}

	survey := d.listeners.surveys[serviceID]
	if survey.allListen || survey.revision == svc.Revision {
		return survey.allListen
	}
	allListen, known := d.shareFixedPort(tx, serviceID)
	if known {
		d.listeners.surveys[serviceID] = listenerSurvey{revision: svc.Revision, allListen: allListen}
	}
	return allListen
}

// shareFixedPort reports whether several tasks of a service run, and all listen on one fixed port. Tasks of the new version count too, so
// that a leader that was elected during the update sees the standbys that are already replaced.
func (d *Dispatcher) shareFixedPort(tx store.ReadTx, serviceID string) (share, known bool) {
	var common []uint32
	running := 0
	known = true
	tx.EachTaskOfService(serviceID, func(t store.TaskRef) bool {
		n := d.nodes[t.NodeID()]
		if t.State() != api.TaskRunning || n == nil || n.rec.Status.GetState() == nodeDown {
			return true
		}

		report := d.listeners.reports[t.ID()]
		known = report != nil || n.session != nil && n.session.reportsListeners
		ports := slices.Concat(report.GetPorts(), report.GetUndeclaredPorts())
		common = slices.DeleteFunc(ports, func(port uint32) bool {
			return ephemeral.Includes(port) || running > 0 && !slices.Contains(common, port)
		})
		running++
		return len(common) > 0
	})
	return running > 1 && len(common) > 0, known
}

// hasWaitedInVain reports whether a task of the service's update was let run without the port that it had waited for. The version has
// then most likely closed that port, and each further batch would cost the same wait.
func (d *Dispatcher) hasWaitedInVain(tx store.ReadTx, svc *store.Service) bool {
	update := lineage.UpdateRevision(svc)
	survey := d.listeners.surveys[svc.Id]
	if survey.endedFor == update || survey.searchedAt == tx.Version() {
		return survey.endedFor == update
	}

	// The node gives the reason in the very report that makes the task run. So the view that places the next task has it, and so has a
	// new leader. Reports of listeners come separately, and a missing one proves nothing.
	// The reason may also be about a declared port. Tasks of that version go by that port, whatever they are told here.
	found := false
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		runsInUpdate := t.Revision() >= update && t.State() == api.TaskRunning
		found = runsInUpdate && t.Complaint().Why().Code == reason.NotListening
		return !found
	})

	survey.searchedAt = tx.Version()
	if found {
		survey.endedFor = update
	}
	d.listeners.surveys[svc.Id] = survey
	return found
}

// listenerWaitOf decides for a task that was just placed. Its node reads only the first assignment, so the answer is never revised.
func (d *Dispatcher) listenerWaitOf(tx store.ReadTx, t *store.Task, e *taskEntry) listenerWait {
	mayWait := t.State < api.TaskRunning && !e.routed
	if !mayWait || !d.refreshSurvey(tx, t.ServiceID) {
		return noListenerWait
	}

	svc := tx.Service(t.ServiceID)
	switch {
	case namesHealthCheck(svc.Revs[t.Revision]), d.hasWaitedInVain(tx, svc):
		return noListenerWait
	case len(d.listeners.portsOf(t.ServiceID)) > 0:
		return listenerWaitIfNeeded
	}
	return listenerWaitOnly
}

func namesHealthCheck(spec *swarm.ServiceSpec) bool {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return false
	}
	check := spec.TaskTemplate.ContainerSpec.Healthcheck
	return check != nil && len(check.Test) > 0 && check.Test[0] != "NONE"
}
